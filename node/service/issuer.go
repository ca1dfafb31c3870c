package service

import (
	"context"
	"strings"

	"github.com/google/uuid"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/auth/tokens"
)

// issuer finds an issuer by id or name, among the tenants that the caller can see.
func (s *Identity) issuer(ctx context.Context, name string) (*gallery.Issuer, error) {
	for _, i := range s.o.State().Issuers() {
		if (string(i.ID) == name || strings.EqualFold(i.Name, name)) && visible(ctx, i.Tenant) {
			return i, nil
		}
	}
	return nil, notFound("find issuer", name)
}

func (s *Identity) Issuers(ctx context.Context) ([]gallery.Issuer, error) {
	var out []gallery.Issuer
	for _, i := range s.o.State().Issuers() {
		if visible(ctx, i.Tenant) {
			out = append(out, *i)
		}
	}
	return out, nil
}

func (s *Identity) CreateIssuer(ctx context.Context, row gallery.Issuer) (gallery.Issuer, error) {
	tenant, err := s.tenant(ctx, string(row.Tenant))
	if err != nil {
		return gallery.Issuer{}, err
	}
	row.ID, row.Tenant = gallery.IssuerID(uuid.NewString()), tenant
	if err := tokens.CheckIssuer(&row); err != nil {
		return gallery.Issuer{}, err
	}
	return put[gallery.Issuer](ctx, s.core, &command.IssuerPut{Issuer: row, If: command.Precondition{Absent: true}})
}

func (s *Identity) DeleteIssuer(ctx context.Context, name string) error {
	i, err := s.issuer(ctx, name)
	if err != nil {
		return err
	}
	_, err = s.propose(ctx, &command.IssuerDelete{ID: i.ID})
	return err
}

// LoginIssuers returns the named OIDC provider, or else those of the default tenant. The route needs no token, so other
// tenants' providers are revealed only to callers who know their name (S2).
func (s *Identity) LoginIssuers(_ context.Context, name string) ([]gallery.Issuer, error) {
	v := s.o.State()
	c := v.Cluster()
	var out []gallery.Issuer
	for _, i := range v.Issuers() {
		if name == "" && c != nil && i.Tenant == c.Tenant || name != "" && strings.EqualFold(i.Name, name) {
			out = append(out, *i)
		}
	}
	return out, nil
}
