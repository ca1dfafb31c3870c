package manage

import (
	"context"
	"net/http"

	"loggia/api/v1"
)

// LoginService describes the caller and sets up logins.
type LoginService interface {
	Me(ctx context.Context) (v1.Identity, error)
	Bootstrap(ctx context.Context, r v1.BootstrapRequest) (v1.Bootstrap, error)
	// ReplaceKeys makes a new signing key and drops all others at once: every token that was issued ends.
	ReplaceKeys(ctx context.Context) error
}

// PrincipalService manages the principals of the caller's tenant. The operator's tenant is the default one, or the
// one that the request names.
type PrincipalService interface {
	Principals(ctx context.Context, kind string) ([]v1.Principal, error)
	// A principal is named by its object id, its client id or its user name.
	Principal(ctx context.Context, name string) (v1.Principal, error)
	CreatePrincipal(ctx context.Context, r v1.PrincipalRequest) (v1.Principal, error)
	PatchPrincipal(ctx context.Context, name string, p v1.PrincipalPatch) (v1.Principal, error)
	DeletePrincipal(ctx context.Context, name string) error
	AddSecret(ctx context.Context, name string, r v1.SecretRequest) (v1.Secret, error)
	RemoveSecret(ctx context.Context, name, secret string) error
	PutKey(ctx context.Context, name, key string, r v1.KeyRequest) (v1.Principal, error)
	RemoveKey(ctx context.Context, name, key string) error
	// Join makes a principal a member of a group, Leave takes it out.
	Join(ctx context.Context, name, group string) (v1.Principal, error)
	Leave(ctx context.Context, name, group string) error
}

// DirectoryService manages tenants and subscriptions.
type DirectoryService interface {
	Tenants(ctx context.Context) ([]v1.Tenant, error)
	CreateTenant(ctx context.Context, t v1.Tenant) (v1.Tenant, error)
	Subscriptions(ctx context.Context) ([]v1.Subscription, error)
	CreateSubscription(ctx context.Context, s v1.Subscription) (v1.Subscription, error)
}

// IssuerService manages external OIDC providers.
type IssuerService interface {
	Issuers(ctx context.Context) ([]v1.Issuer, error)
	// LoginIssuers is asked by people who have no token yet.
	LoginIssuers(name string) []v1.LoginIssuer
	CreateIssuer(ctx context.Context, i v1.Issuer) (v1.Issuer, error)
	DeleteIssuer(ctx context.Context, name string) error
}

// RoleService manages role assignments.
type RoleService interface {
	Roles(ctx context.Context) ([]v1.Role, error)
	// Assignments lists those of a principal, all for an empty name.
	Assignments(ctx context.Context, principal string) ([]v1.Assignment, error)
	Assign(ctx context.Context, r v1.AssignmentRequest) (v1.Assignment, error)
	Unassign(ctx context.Context, id string) error
}

// ListLoginIssuers serves GET /v1/login.
func (h *Handler) ListLoginIssuers(r *http.Request) (v1.List[v1.LoginIssuer], error) {
	return list(h.s.Identity.LoginIssuers(r.URL.Query().Get("issuer"))), nil
}

// GetIdentity serves GET /v1/acl/me.
func (h *Handler) GetIdentity(r *http.Request) (v1.Identity, error) {
	return h.s.Identity.Me(r.Context())
}

// BootstrapOwner serves POST /v1/acl/bootstrap.
func (h *Handler) BootstrapOwner(r *http.Request, in v1.BootstrapRequest) (v1.Bootstrap, error) {
	return h.s.Identity.Bootstrap(r.Context(), in)
}

// ReplaceSigningKeys serves POST /v1/acl/keys/replace.
func (h *Handler) ReplaceSigningKeys(r *http.Request) error {
	return h.s.Identity.ReplaceKeys(r.Context())
}

// ListTenants serves GET /v1/acl/tenants.
func (h *Handler) ListTenants(r *http.Request) (v1.List[v1.Tenant], error) {
	all, err := h.s.Directory.Tenants(r.Context())
	return list(all), err
}

// CreateTenant serves POST /v1/acl/tenants.
func (h *Handler) CreateTenant(r *http.Request, in v1.Tenant) (v1.Tenant, error) {
	return h.s.Directory.CreateTenant(r.Context(), in)
}

// ListSubscriptions serves GET /v1/acl/subscriptions.
func (h *Handler) ListSubscriptions(r *http.Request) (v1.List[v1.Subscription], error) {
	all, err := h.s.Directory.Subscriptions(r.Context())
	return list(all), err
}

// CreateSubscription serves POST /v1/acl/subscriptions.
func (h *Handler) CreateSubscription(r *http.Request, in v1.Subscription) (v1.Subscription, error) {
	return h.s.Directory.CreateSubscription(r.Context(), in)
}

// ListIssuers serves GET /v1/acl/issuers.
func (h *Handler) ListIssuers(r *http.Request) (v1.List[v1.Issuer], error) {
	all, err := h.s.Identity.Issuers(r.Context())
	return list(all), err
}

// CreateIssuer serves POST /v1/acl/issuers.
func (h *Handler) CreateIssuer(r *http.Request, in v1.Issuer) (v1.Issuer, error) {
	return h.s.Identity.CreateIssuer(r.Context(), in)
}

// DeleteIssuer serves DELETE /v1/acl/issuers/{issuer}.
func (h *Handler) DeleteIssuer(r *http.Request) error {
	return h.s.Identity.DeleteIssuer(r.Context(), r.PathValue("issuer"))
}

// ListRoles serves GET /v1/acl/roles.
func (h *Handler) ListRoles(r *http.Request) (v1.List[v1.Role], error) {
	all, err := h.s.Roles.Roles(r.Context())
	return list(all), err
}

// ListAssignments serves GET /v1/acl/assignments.
func (h *Handler) ListAssignments(r *http.Request) (v1.List[v1.Assignment], error) {
	all, err := h.s.Roles.Assignments(r.Context(), r.URL.Query().Get("principal"))
	return list(all), err
}

// CreateAssignment serves POST /v1/acl/assignments.
func (h *Handler) CreateAssignment(r *http.Request, in v1.AssignmentRequest) (v1.Assignment, error) {
	return h.s.Roles.Assign(r.Context(), in)
}

// DeleteAssignment serves DELETE /v1/acl/assignments/{id}.
func (h *Handler) DeleteAssignment(r *http.Request) error {
	return h.s.Roles.Unassign(r.Context(), r.PathValue("id"))
}

// ListPrincipals serves GET /v1/acl/principals.
func (h *Handler) ListPrincipals(r *http.Request) (v1.List[v1.Principal], error) {
	all, err := h.s.Identity.Principals(r.Context(), r.URL.Query().Get("kind"))
	return list(all), err
}

// CreatePrincipal serves POST /v1/acl/principals.
func (h *Handler) CreatePrincipal(r *http.Request, in v1.PrincipalRequest) (v1.Principal, error) {
	return h.s.Identity.CreatePrincipal(r.Context(), in)
}

// GetPrincipal serves GET /v1/acl/principals/{principal}.
func (h *Handler) GetPrincipal(r *http.Request) (v1.Principal, error) {
	return h.s.Identity.Principal(r.Context(), r.PathValue("principal"))
}

// PatchPrincipal serves PATCH /v1/acl/principals/{principal}.
func (h *Handler) PatchPrincipal(r *http.Request, in v1.PrincipalPatch) (v1.Principal, error) {
	return h.s.Identity.PatchPrincipal(r.Context(), r.PathValue("principal"), in)
}

// DeletePrincipal serves DELETE /v1/acl/principals/{principal}.
func (h *Handler) DeletePrincipal(r *http.Request) error {
	return h.s.Identity.DeletePrincipal(r.Context(), r.PathValue("principal"))
}

// CreateSecret serves POST /v1/acl/principals/{principal}/secrets.
func (h *Handler) CreateSecret(r *http.Request, in v1.SecretRequest) (v1.Secret, error) {
	return h.s.Identity.AddSecret(r.Context(), r.PathValue("principal"), in)
}

// DeleteSecret serves DELETE /v1/acl/principals/{principal}/secrets/{secret}.
func (h *Handler) DeleteSecret(r *http.Request) error {
	return h.s.Identity.RemoveSecret(r.Context(), r.PathValue("principal"), r.PathValue("secret"))
}

// PutPublicKey serves PUT /v1/acl/principals/{principal}/keys/{key}.
func (h *Handler) PutPublicKey(r *http.Request, in v1.KeyRequest) (v1.Principal, error) {
	return h.s.Identity.PutKey(r.Context(), r.PathValue("principal"), r.PathValue("key"), in)
}

// DeletePublicKey serves DELETE /v1/acl/principals/{principal}/keys/{key}.
func (h *Handler) DeletePublicKey(r *http.Request) error {
	return h.s.Identity.RemoveKey(r.Context(), r.PathValue("principal"), r.PathValue("key"))
}

// JoinGroup serves PUT /v1/acl/principals/{principal}/groups/{group}.
func (h *Handler) JoinGroup(r *http.Request) (v1.Principal, error) {
	return h.s.Identity.Join(r.Context(), r.PathValue("principal"), r.PathValue("group"))
}

// LeaveGroup serves DELETE /v1/acl/principals/{principal}/groups/{group}.
func (h *Handler) LeaveGroup(r *http.Request) error {
	return h.s.Identity.Leave(r.Context(), r.PathValue("principal"), r.PathValue("group"))
}
