package service

import (
	"context"
	"strings"

	"github.com/google/uuid"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/auth/tokens"
)

// issuer finds one of a tenant that the caller deals with, by id or name.
func (s *Identity) issuer(ctx context.Context, name string) (*gallery.Issuer, error) {
	for _, i := range s.o.State().Issuers() {
		if (string(i.ID) == name || strings.EqualFold(i.Name, name)) && visible(ctx, i.Tenant) {
			return i, nil
		}
	}
	return nil, notFound("find issuer", name)
}

func shownIssuer(i *gallery.Issuer) v1.Issuer {
	return v1.Issuer{ID: string(i.ID), Name: i.Name, URL: i.URL, ClientID: i.ClientID, CACert: string(i.CACert), UserClaim: i.UserClaim,
		NameClaim: i.NameClaim, GroupClaim: i.GroupClaim, GroupPrefix: i.GroupPrefix, AutoCreate: i.AutoCreate, Tenant: string(i.Tenant)}
}

// Issuers implements manage.Services.Identity.
func (s *Identity) Issuers(ctx context.Context) ([]v1.Issuer, error) {
	out := []v1.Issuer{}
	for _, i := range s.o.State().Issuers() {
		if visible(ctx, i.Tenant) {
			out = append(out, shownIssuer(i))
		}
	}
	return out, nil
}

// CreateIssuer implements manage.Services.Identity.
func (s *Identity) CreateIssuer(ctx context.Context, r v1.Issuer) (v1.Issuer, error) {
	tenant, err := s.tenant(ctx, r.Tenant)
	if err != nil {
		return v1.Issuer{}, err
	}
	row := gallery.Issuer{ID: gallery.IssuerID(uuid.NewString()), Tenant: tenant, Name: r.Name, URL: r.URL, ClientID: r.ClientID, CACert: []byte(r.CACert),
		UserClaim: r.UserClaim, NameClaim: r.NameClaim, GroupClaim: r.GroupClaim, GroupPrefix: r.GroupPrefix, AutoCreate: r.AutoCreate,
		ClientSecret: r.ClientSecret}
	if err := tokens.CheckIssuer(&row); err != nil {
		return v1.Issuer{}, err
	}
	made, err := put[gallery.Issuer](ctx, s.core, &command.IssuerPut{Issuer: row, If: command.Precondition{Absent: true}})
	return shownIssuer(&made), err
}

// DeleteIssuer implements manage.Services.Identity.
func (s *Identity) DeleteIssuer(ctx context.Context, name string) error {
	i, err := s.issuer(ctx, name)
	if err != nil {
		return err
	}
	_, err = s.propose(ctx, &command.IssuerDelete{ID: i.ID})
	return err
}

// LoginIssuers lists where people log in: the one that is named, else those of the default tenant. Nobody has to have
// logged in to ask, and other tenants' issuers are told only to who knows their name (S2).
func (s *Identity) LoginIssuers(name string) []v1.LoginIssuer {
	v := s.o.State()
	c := v.Cluster()
	out := []v1.LoginIssuer{}
	for _, i := range v.Issuers() {
		if name == "" && c != nil && i.Tenant == c.Tenant || name != "" && strings.EqualFold(i.Name, name) {
			out = append(out, v1.LoginIssuer{Name: i.Name, URL: i.URL, ClientID: i.ClientID, CACert: string(i.CACert),
				ClientSecret: i.ClientSecret})
		}
	}
	return out
}
