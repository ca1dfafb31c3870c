package client

import (
	"context"

	"loggia/api/v1"
)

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
