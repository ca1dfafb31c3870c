package manage

import (
	"context"
	"net/http"

	"loggia/api/v1"
	"loggia/gallery"
)

// FederationService is what the routes of federated credentials need. A principal is a name or an id.
type FederationService interface {
	FederatedCredentials(ctx context.Context, principal string) ([]gallery.FederatedCredential, error)
	PutFederatedCredential(ctx context.Context, principal string, c gallery.FederatedCredential) (gallery.FederatedCredential, error)
	DeleteFederatedCredential(ctx context.Context, principal, name string) error
}

// ListFederatedCredentials serves GET .../{principal}/federated-credentials.
func (h *Handler) ListFederatedCredentials(r *http.Request) (v1.List[v1.FederatedCredential], error) {
	rows, err := h.s.Identity.FederatedCredentials(r.Context(), r.PathValue("principal"))
	return list(each(rows, toFederatedCredential)), err
}

// PutFederatedCredential serves PUT .../{principal}/federated-credentials/{name}.
func (h *Handler) PutFederatedCredential(r *http.Request, in v1.FederatedCredential) (v1.FederatedCredential, error) {
	row, err := h.s.Identity.PutFederatedCredential(r.Context(), r.PathValue("principal"), gallery.FederatedCredential{
		Name: r.PathValue("name"), Issuer: in.Issuer, Subject: in.Subject, Audience: in.Audience,
		CACert: []byte(in.CACert), Keys: in.JWKS})
	return toFederatedCredential(row), err
}

// DeleteFederatedCredential serves DELETE .../{principal}/federated-credentials/{name}.
func (h *Handler) DeleteFederatedCredential(r *http.Request) error {
	return h.s.Identity.DeleteFederatedCredential(r.Context(), r.PathValue("principal"), r.PathValue("name"))
}

func toFederatedCredential(c gallery.FederatedCredential) v1.FederatedCredential {
	return v1.FederatedCredential{Name: c.Name, Issuer: c.Issuer, Subject: c.Subject, Audience: c.Audience,
		CACert: string(c.CACert), JWKS: c.Keys, Created: c.Created, CreatedBy: c.CreatedBy}
}
