package client

import (
	"context"
	"net/url"

	"loggia/api/v1"
)

// Me describes the principal of the client's token.
func (c *Client) Me(ctx context.Context) (v1.Identity, error) {
	return fetch[v1.Identity](ctx, c, "/v1/acl/me", nil)
}

// Bootstrap creates the first service principal. It works once per cluster.
func (c *Client) Bootstrap(ctx context.Context, r v1.BootstrapRequest) (v1.Bootstrap, error) {
	return send[v1.Bootstrap](ctx, c, post, "/v1/acl/bootstrap", r)
}

// ReplaceKeys creates a new signing key and drops all others, which invalidates every issued JWT.
func (c *Client) ReplaceKeys(ctx context.Context) error {
	return c.do(ctx, call{method: post, path: "/v1/acl/keys/replace", in: struct{}{}})
}

// Principals lists the principals of one kind, or all if kind is empty.
func (c *Client) Principals(ctx context.Context, kind string) (v1.List[v1.Principal], error) {
	q := url.Values{}
	if kind != "" {
		q.Set("kind", kind)
	}
	return fetch[v1.List[v1.Principal]](ctx, c, "/v1/acl/principals", q)
}

// Principal returns a principal by its object id, client id or user name.
func (c *Client) Principal(ctx context.Context, name string) (v1.Principal, error) {
	return fetch[v1.Principal](ctx, c, principalPath(name), nil)
}

func principalPath(name string, more ...string) string {
	return escape(append([]string{"v1", "acl", "principals", name}, more...)...)
}

// CreatePrincipal creates a user, a group or a service principal.
func (c *Client) CreatePrincipal(ctx context.Context, r v1.PrincipalRequest) (v1.Principal, error) {
	return c.CreatePrincipalIf(ctx, r, Precondition{})
}

// CreatePrincipalIf is CreatePrincipal with a condition. With OnlyNew, the tenant must have no principal of the same
// kind and name. The condition has no effect below cluster version 18.
func (c *Client) CreatePrincipalIf(ctx context.Context, r v1.PrincipalRequest, when Precondition) (out v1.Principal, err error) {
	err = c.do(ctx, call{method: post, path: "/v1/acl/principals", in: r, out: &out, header: when.header()})
	return out, err
}

// PatchPrincipal changes the fields that the patch holds.
func (c *Client) PatchPrincipal(ctx context.Context, name string, p v1.PrincipalPatch) (v1.Principal, error) {
	return send[v1.Principal](ctx, c, patch, principalPath(name), p)
}

// DeletePrincipal removes a principal and its role assignments.
func (c *Client) DeletePrincipal(ctx context.Context, name string) error {
	return c.do(ctx, call{method: remove, path: principalPath(name)})
}

// AddSecret creates a client secret. Only this response contains its text.
func (c *Client) AddSecret(ctx context.Context, name string, r v1.SecretRequest) (v1.Secret, error) {
	return send[v1.Secret](ctx, c, post, principalPath(name, "secrets"), r)
}

// RemoveSecret removes a client secret.
func (c *Client) RemoveSecret(ctx context.Context, name, secret string) error {
	return c.do(ctx, call{method: remove, path: principalPath(name, "secrets", secret)})
}

// PutKey adds a public key for client assertions.
func (c *Client) PutKey(ctx context.Context, name, key string, r v1.KeyRequest) (v1.Principal, error) {
	return send[v1.Principal](ctx, c, put, principalPath(name, "keys", key), r)
}

// RemoveKey removes a public key.
func (c *Client) RemoveKey(ctx context.Context, name, key string) error {
	return c.do(ctx, call{method: remove, path: principalPath(name, "keys", key)})
}

// Join makes a principal a member of a group.
func (c *Client) Join(ctx context.Context, name, group string) (v1.Principal, error) {
	return send[v1.Principal](ctx, c, put, principalPath(name, "groups", group), struct{}{})
}

// Leave removes a principal from a group.
func (c *Client) Leave(ctx context.Context, name, group string) error {
	return c.do(ctx, call{method: remove, path: principalPath(name, "groups", group)})
}

// Issuers lists the external OIDC providers.
func (c *Client) Issuers(ctx context.Context) (v1.List[v1.Issuer], error) {
	return fetch[v1.List[v1.Issuer]](ctx, c, "/v1/acl/issuers", nil)
}

// CreateIssuer adds an external OIDC provider.
func (c *Client) CreateIssuer(ctx context.Context, i v1.Issuer) (v1.Issuer, error) {
	return send[v1.Issuer](ctx, c, post, "/v1/acl/issuers", i)
}

// PatchIssuer changes the settings that the patch holds. The provider keeps its users and groups.
func (c *Client) PatchIssuer(ctx context.Context, name string, p v1.IssuerPatch) (v1.Issuer, error) {
	return send[v1.Issuer](ctx, c, patch, escape("v1", "acl", "issuers", name), p)
}

// DeleteIssuer removes an external OIDC provider.
func (c *Client) DeleteIssuer(ctx context.Context, name string) error {
	return c.do(ctx, call{method: remove, path: escape("v1", "acl", "issuers", name)})
}

// Roles lists the roles that can be assigned.
func (c *Client) Roles(ctx context.Context) (v1.List[v1.Role], error) {
	return fetch[v1.List[v1.Role]](ctx, c, "/v1/acl/roles", nil)
}

// Assignments lists the role assignments of a principal, or all if principal is empty.
func (c *Client) Assignments(ctx context.Context, principal string) (v1.List[v1.Assignment], error) {
	q := url.Values{}
	if principal != "" {
		q.Set("principal", principal)
	}
	return fetch[v1.List[v1.Assignment]](ctx, c, "/v1/acl/assignments", q)
}

// Assign gives a principal a role.
func (c *Client) Assign(ctx context.Context, r v1.AssignmentRequest) (v1.Assignment, error) {
	return send[v1.Assignment](ctx, c, post, "/v1/acl/assignments", r)
}

// Unassign deletes a role assignment.
func (c *Client) Unassign(ctx context.Context, id string) error {
	return c.do(ctx, call{method: remove, path: escape("v1", "acl", "assignments", id)})
}

// UnassignRole removes the assignment that Assign makes for the same request.
func (c *Client) UnassignRole(ctx context.Context, r v1.AssignmentRequest) error {
	q := url.Values{"role": {r.Role}, "principal": {r.Principal}, "scope": {r.Scope}}
	return c.do(ctx, call{method: remove, path: "/v1/acl/assignments", query: q})
}

func send[T any](ctx context.Context, c *Client, method, path string, in any) (T, error) {
	var out T
	return out, c.do(ctx, call{method: method, path: path, in: in, out: &out})
}

// LoginIssuers returns the named OIDC provider, or else those of the default tenant. It needs no token.
func (c *Client) LoginIssuers(ctx context.Context, name string) (v1.List[v1.LoginIssuer], error) {
	q := url.Values{}
	if name != "" {
		q.Set("issuer", name)
	}
	return fetch[v1.List[v1.LoginIssuer]](ctx, c, "/v1/login", q)
}

// Tenants lists the tenants.
func (c *Client) Tenants(ctx context.Context) (v1.List[v1.Tenant], error) {
	return fetch[v1.List[v1.Tenant]](ctx, c, "/v1/acl/tenants", nil)
}

// CreateTenant creates a tenant.
func (c *Client) CreateTenant(ctx context.Context, t v1.Tenant) (v1.Tenant, error) {
	return send[v1.Tenant](ctx, c, post, "/v1/acl/tenants", t)
}

// Subscriptions lists the subscriptions of all tenants.
func (c *Client) Subscriptions(ctx context.Context) (v1.List[v1.Subscription], error) {
	return fetch[v1.List[v1.Subscription]](ctx, c, "/v1/acl/subscriptions", nil)
}

// CreateSubscription creates a subscription.
func (c *Client) CreateSubscription(ctx context.Context, s v1.Subscription) (v1.Subscription, error) {
	return send[v1.Subscription](ctx, c, post, "/v1/acl/subscriptions", s)
}

func federatedPath(principal string, name ...string) string {
	return escape(append([]string{"v1", "acl", "principals", principal, "federated-credentials"}, name...)...)
}

// FederatedCredentials lists the federated credentials of a service principal.
func (c *Client) FederatedCredentials(ctx context.Context, principal string) (v1.List[v1.FederatedCredential], error) {
	return fetch[v1.List[v1.FederatedCredential]](ctx, c, federatedPath(principal), nil)
}

// PutFederatedCredential creates or replaces a federated credential of a service principal.
func (c *Client) PutFederatedCredential(ctx context.Context, principal string, f v1.FederatedCredential) (v1.FederatedCredential, error) {
	return send[v1.FederatedCredential](ctx, c, put, federatedPath(principal, f.Name), f)
}

// DeleteFederatedCredential removes a federated credential. Access tokens that were issued for it stay valid.
func (c *Client) DeleteFederatedCredential(ctx context.Context, principal, name string) error {
	return c.do(ctx, call{method: remove, path: federatedPath(principal, name)})
}
