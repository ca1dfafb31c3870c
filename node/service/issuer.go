package service

import (
	"cmp"
	"context"
	"strings"

	"github.com/google/uuid"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/publicci"
	"loggia/node/auth/tokens"
)

// issuer finds an issuer by id or name, among the tenants that the caller can see.
func (s *Identity) issuer(ctx context.Context, name string) (*gallery.Issuer, error) {
	for _, i := range s.o.State.View().Issuers() {
		if (string(i.ID) == name || strings.EqualFold(i.Name, name)) && visible(ctx, i.Tenant) {
			return i, nil
		}
	}
	return nil, notFound("find issuer", name)
}

func (s *Identity) Issuers(ctx context.Context) ([]gallery.Issuer, error) {
	var out []gallery.Issuer
	for _, i := range s.o.State.View().Issuers() {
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
	row.Tenant = tenant
	if row.ID == "" {
		row.ID = gallery.IssuerID(uuid.NewString())
	} else if err := s.checkAdoption(ctx, &row); err != nil && !s.repeated(ctx, command.KindIssuerPut) {
		return gallery.Issuer{}, err
	}
	if err := cmp.Or(tokens.CheckIssuer(&row), checkAutoCreate(&row)); err != nil {
		return gallery.Issuer{}, err
	}
	return put[gallery.Issuer](ctx, s.core, &command.IssuerPut{Issuer: row, If: command.Precondition{Absent: true}})
}

// checkAutoCreate refuses an issuer that would create a user for any stranger's CI job.
func checkAutoCreate(row *gallery.Issuer) error {
	if !row.AutoCreate || !publicci.IsIssuer(row.URL) {
		return nil
	}
	return &gallery.Error{
		Kind:  gallery.ErrInvalid,
		Field: "autoCreate",
		Message: "anybody can get a token from " + row.URL + ", so --auto-create would make a user of any stranger's CI job; " +
			"give a job access with loggia acl principal federation add, or turn --auto-create off and create each user",
	}
}

// checkAdoption checks that a new issuer may take the id of a removed one, which its principals still refer to.
func (s *Identity) checkAdoption(ctx context.Context, row *gallery.Issuer) error {
	if err := s.mayControlPrincipals(ctx); err != nil {
		return err
	}
	v := s.o.State.View()
	if users, groups := countPrincipals(v, row); users+groups == 0 || v.Issuer(row.ID) != nil {
		return &gallery.Error{
			Kind:  gallery.ErrInvalid,
			Field: "adopt",
			Message: "must be the id of a removed issuer " +
				"that has users or groups in this tenant; see the column ISSUER of loggia acl principal list",
		}
	}
	return nil
}

// UpdateIssuer changes an issuer. A new URL or user claim could give the roles of its principals to other people, so
// the caller must confirm it with sameSubjects.
func (s *Identity) UpdateIssuer(ctx context.Context, name string, sameSubjects bool, change func(*gallery.Issuer)) (gallery.Issuer, error) {
	if err := s.mayControlPrincipals(ctx); err != nil {
		return gallery.Issuer{}, err
	}

	found, err := s.issuer(ctx, name)
	if first := firstResult[gallery.Issuer](ctx, s.o.State.View()); err != nil && first != nil { // it has renamed the issuer
		return *first, nil
	} else if err != nil {
		return gallery.Issuer{}, err
	}

	return update(ctx, s.core, target[gallery.Issuer]{
		name: "issuer " + string(found.ID),
		load: func(v *state.View) *gallery.Issuer { return v.Issuer(found.ID) },
		meta: func(row *gallery.Issuer) (uint64, gallery.RegionName) { return row.ETag, "" },
		command: func(v *state.View, row, old *gallery.Issuer, unchanged command.Precondition) (command.Command, error) {
			err := checkIssuerChange(v, row, old, sameSubjects)
			return &command.IssuerPut{Issuer: *row, If: unchanged}, err
		},
	}, resource.Write{MustExist: true}, func(row *gallery.Issuer) error {
		change(row)
		return nil
	})
}

func checkIssuerChange(v *state.View, row, old *gallery.Issuer, sameSubjects bool) error {
	if err := cmp.Or(tokens.CheckIssuer(row), row.Validate()); err != nil {
		return err
	}
	if row.AutoCreate != old.AutoCreate || row.URL != old.URL {
		if err := checkAutoCreate(row); err != nil {
			return err
		}
	}

	switch users, groups := countPrincipals(v, old); {
	case sameSubjects:
	case row.URL != old.URL && users+groups > 0:
		return &gallery.Error{
			Kind:  gallery.ErrConflict,
			Field: "url",
			Message: "the users and groups of " +
				old.Name + " would keep their roles at the new URL; confirm with --same-subjects if it is the same provider, " +
				"or else add another issuer",
		}
	case cmp.Or(row.UserClaim, "sub") != cmp.Or(old.UserClaim, "sub") && users > 0:
		return &gallery.Error{
			Kind:  gallery.ErrConflict,
			Field: "userClaim",
			Message: "the users of " +
				old.Name + " are identified by the old claim; confirm with --same-subjects if both claims have the same values, " +
				"or else delete these users first",
		}
	}

	return nil
}

// mayControlPrincipals guards changes to an issuer that has principals: whoever sets its URL can log in as any of them.
func (s *Identity) mayControlPrincipals(ctx context.Context) error {
	return s.o.Access.Allowed(ctx, "Loggia.Identity/principals/write", gallery.RootScope, "")
}

func countPrincipals(v *state.View, i *gallery.Issuer) (users, groups int) {
	for _, p := range v.Principals(i.Tenant) {
		switch {
		case p.External == nil || p.External.Issuer != i.ID:
		case p.Kind == gallery.KindUser:
			users++
		default:
			groups++
		}
	}
	return users, groups
}

func (s *Identity) DeleteIssuer(ctx context.Context, name string) error {
	if s.repeated(ctx, command.KindIssuerDelete) {
		return nil
	}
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
	v := s.o.State.View()
	c := v.Cluster()
	var out []gallery.Issuer
	for _, i := range v.Issuers() {
		if name == "" && c != nil && i.Tenant == c.Tenant || name != "" && strings.EqualFold(i.Name, name) {
			out = append(out, *i)
		}
	}
	return out, nil
}
