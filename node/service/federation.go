package service

import (
	"cmp"
	"context"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/auth/tokens"
)

// FederatedCredentials implements manage.FederationService.
func (s *Identity) FederatedCredentials(ctx context.Context, principal string) ([]gallery.FederatedCredential, error) {
	v := s.o.State.View()
	p, err := s.principal(ctx, v, principal)
	if err != nil {
		return nil, err
	}
	return values(v.FederatedCredentials(p.ID)), nil
}

// PutFederatedCredential implements manage.FederationService.
func (s *Identity) PutFederatedCredential(ctx context.Context, principal string,
	row gallery.FederatedCredential) (gallery.FederatedCredential, error) {
	p, err := s.principal(ctx, s.o.State.View(), principal)
	if err != nil {
		return row, err
	}
	row.Principal, row.Audience = p.ID, cmp.Or(row.Audience, gallery.DefaultFederatedAudience)
	if err := tokens.CheckFederated(&row); err != nil {
		return row, err
	}
	return put[gallery.FederatedCredential](ctx, s.core, &command.FederatedPut{Credential: row})
}

// DeleteFederatedCredential implements manage.FederationService.
func (s *Identity) DeleteFederatedCredential(ctx context.Context, principal, name string) error {
	p, err := s.principal(ctx, s.o.State.View(), principal)
	if err == nil {
		_, err = s.propose(ctx, &command.FederatedDelete{Principal: p.ID, Name: name})
	}
	return err
}
