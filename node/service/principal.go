package service

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/auth/tokens"
)

func shown(v *state.View, p *gallery.Principal) v1.Principal {
	out := v1.Principal{ID: string(p.ID), Tenant: string(p.Tenant), Kind: string(p.Kind), Name: p.Name, ClientID: string(p.AppID), UserName: p.UserName,
		Disabled: p.Disabled, Created: p.Created, ETag: strconv.FormatUint(p.ETag, 10)}
	if p.External != nil {
		out.Issuer, out.Subject = string(p.External.Issuer), p.External.Subject
		if i := v.Issuer(p.External.Issuer); i != nil {
			out.Issuer = i.Name
		}
	}
	for _, g := range p.Groups {
		out.Groups = append(out.Groups, string(g))
	}
	for i := range p.Secrets {
		out.Secrets = append(out.Secrets, shownSecret(&p.Secrets[i]))
	}
	for _, k := range p.Keys {
		out.Keys = append(out.Keys, k.ID)
	}
	return out
}

func shownSecret(s *gallery.Secret) v1.Secret {
	return v1.Secret{ID: s.ID, Name: s.Name, Hint: s.Hint, Created: s.Created, Expires: s.Expires}
}

// Principals implements manage.Services.Identity.
func (s *Identity) Principals(ctx context.Context, kind string) ([]v1.Principal, error) {
	if kind != "" && !gallery.PrincipalKind(kind).Valid() {
		return nil, &gallery.Error{Kind: gallery.ErrInvalid, Field: "kind", Message: "must be User, Group or ServicePrincipal"}
	}
	tenant, err := s.tenant(ctx, "")
	if err != nil {
		return nil, err
	}
	v := s.o.State()
	out := []v1.Principal{}
	for _, p := range v.Principals(tenant) {
		if kind == "" || string(p.Kind) == kind {
			out = append(out, shown(v, p))
		}
	}
	return out, nil
}

// Principal implements manage.Services.Identity.
func (s *Identity) Principal(ctx context.Context, name string) (v1.Principal, error) {
	v := s.o.State()
	p, err := s.principal(ctx, v, name)
	if err != nil {
		return v1.Principal{}, err
	}
	return shown(v, p), nil
}

// CreatePrincipal implements manage.Services.Identity.
func (s *Identity) CreatePrincipal(ctx context.Context, r v1.PrincipalRequest) (v1.Principal, error) {
	tenant, err := s.tenant(ctx, r.Tenant)
	if err != nil {
		return v1.Principal{}, err
	}
	p := gallery.Principal{ID: gallery.PrincipalID(uuid.NewString()), Tenant: tenant, Kind: gallery.PrincipalKind(r.Kind), Name: r.Name, UserName: r.UserName}
	if p.Kind == gallery.KindServicePrincipal {
		p.AppID = gallery.AppID(uuid.NewString())
	}
	if (r.Issuer == "") != (r.Subject == "") {
		return v1.Principal{}, &gallery.Error{Kind: gallery.ErrInvalid, Field: "subject", Message: "issuer and subject must be set together"}
	}
	if r.Issuer != "" {
		i, err := s.issuer(ctx, r.Issuer)
		if err != nil {
			return v1.Principal{}, err
		}
		p.External = &gallery.ExternalIdentity{Issuer: i.ID, Subject: r.Subject}
	}
	return s.putPrincipal(ctx, &command.PrincipalPut{Principal: p, If: command.Precondition{Absent: true}})
}

// putPrincipal proposes a command whose result is a principal.
func (s *Identity) putPrincipal(ctx context.Context, c command.Command) (v1.Principal, error) {
	p, err := put[gallery.Principal](ctx, s.core, c)
	if err != nil {
		return v1.Principal{}, err
	}
	return shown(s.o.State(), &p), nil
}

// PatchPrincipal implements manage.Services.Identity.
func (s *Identity) PatchPrincipal(ctx context.Context, name string, r v1.PrincipalPatch) (v1.Principal, error) {
	v := s.o.State()
	p, err := s.principal(ctx, v, name)
	switch {
	case err != nil:
		return v1.Principal{}, err
	case r.Name != nil && r.Disabled != nil:
		return v1.Principal{}, &gallery.Error{Kind: gallery.ErrInvalid, Field: "name", Message: "change name and disabled in separate requests"}
	case r.Disabled != nil:
		return s.putPrincipal(ctx, &command.PrincipalSetDisabled{ID: p.ID, Disabled: *r.Disabled})
	case r.Name != nil:
		row := *p
		row.Name = *r.Name
		return s.putPrincipal(ctx, &command.PrincipalPut{Principal: row, If: command.Precondition{ETag: p.ETag}})
	}
	return shown(v, p), nil
}

// DeletePrincipal implements manage.Services.Identity.
func (s *Identity) DeletePrincipal(ctx context.Context, name string) error {
	p, err := s.principal(ctx, s.o.State(), name)
	if err != nil {
		return err
	}
	_, err = s.propose(ctx, &command.PrincipalDelete{ID: p.ID})
	return err
}

// The lives of client secrets.
const (
	secretLife    = 365 * 24 * time.Hour
	maxSecretLife = 10 * secretLife
)

// secret makes a secret's row of a text that the client made, or makes the text.
func (s *Identity) secret(text, name, ttl string) (string, gallery.Secret, error) {
	life, err := lifetime(ttl, secretLife)
	if err != nil {
		return "", gallery.Secret{}, err
	}
	if life > maxSecretLife {
		return "", gallery.Secret{}, &gallery.Error{Kind: gallery.ErrInvalid, Field: "ttl", Message: "must be at most 10 years"}
	}
	expires := s.o.Now().Add(life)
	if text == "" {
		text, row := tokens.NewSecret(name, expires)
		return text, row, nil
	}
	row, err := tokens.SecretOf(text, name, expires)
	return text, row, err
}

// AddSecret implements manage.Services.Identity.
func (s *Identity) AddSecret(ctx context.Context, name string, r v1.SecretRequest) (v1.Secret, error) {
	p, err := s.principal(ctx, s.o.State(), name)
	if err != nil {
		return v1.Secret{}, err
	}
	text, row, err := s.secret(r.Secret, r.Name, r.TTL)
	if err != nil {
		return v1.Secret{}, err
	}
	made, err := put[gallery.Principal](ctx, s.core, &command.PrincipalAddSecret{ID: p.ID, Secret: row})
	if err != nil {
		return v1.Secret{}, err
	}
	kept := made.SecretByHash(row.Hash, s.o.Now())
	if kept == nil {
		return v1.Secret{}, &gallery.Error{Kind: gallery.ErrUnknownOutcome, Op: "add secret", Message: "the request id was already used for another request"}
	}
	out := shownSecret(kept)
	out.Secret = text
	return out, nil
}

// RemoveSecret implements manage.Services.Identity.
func (s *Identity) RemoveSecret(ctx context.Context, name, secret string) error {
	p, err := s.principal(ctx, s.o.State(), name)
	if err != nil {
		return err
	}
	_, err = s.propose(ctx, &command.PrincipalRemoveSecret{ID: p.ID, Secret: secret})
	return err
}

// PutKey implements manage.Services.Identity.
func (s *Identity) PutKey(ctx context.Context, name, key string, r v1.KeyRequest) (v1.Principal, error) {
	p, err := s.principal(ctx, s.o.State(), name)
	if err != nil {
		return v1.Principal{}, err
	}
	if err := tokens.CheckKey(r.JWK); err != nil {
		return v1.Principal{}, err
	}
	row := *p
	row.Keys = append(without(p.Keys, key), gallery.PublicKey{ID: key, JWK: r.JWK})
	return s.putPrincipal(ctx, &command.PrincipalPut{Principal: row, If: command.Precondition{ETag: p.ETag}})
}

// RemoveKey implements manage.Services.Identity.
func (s *Identity) RemoveKey(ctx context.Context, name, key string) error {
	p, err := s.principal(ctx, s.o.State(), name)
	if err != nil {
		return err
	}
	row := *p
	if row.Keys = without(p.Keys, key); len(row.Keys) == len(p.Keys) {
		return notFound("remove key", key)
	}
	_, err = s.putPrincipal(ctx, &command.PrincipalPut{Principal: row, If: command.Precondition{ETag: p.ETag}})
	return err
}

func without(keys []gallery.PublicKey, id string) []gallery.PublicKey {
	return slices.DeleteFunc(slices.Clone(keys), func(k gallery.PublicKey) bool { return k.ID == id })
}

// Join implements manage.Services.Identity.
func (s *Identity) Join(ctx context.Context, name, group string) (v1.Principal, error) {
	return s.setMember(ctx, name, group, true)
}

// Leave implements manage.Services.Identity.
func (s *Identity) Leave(ctx context.Context, name, group string) error {
	_, err := s.setMember(ctx, name, group, false)
	return err
}

func (s *Identity) setMember(ctx context.Context, name, group string, member bool) (v1.Principal, error) {
	v := s.o.State()
	p, err := s.principal(ctx, v, name)
	if err != nil {
		return v1.Principal{}, err
	}
	g, err := s.principal(ctx, v, group, p.Tenant)
	if err != nil {
		return v1.Principal{}, err
	}
	return s.putPrincipal(ctx, &command.PrincipalSetMember{ID: p.ID, Group: g.ID, Member: member})
}
