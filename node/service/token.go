package service

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

const actionReadMirror = "Microsoft.Compute/galleries/images/read"

func (s *Identity) Tokens(ctx context.Context) ([]gallery.AccessToken, error) {
	v := s.o.State.View()
	return slices.DeleteFunc(values(v.AccessTokens()), func(t gallery.AccessToken) bool { return !s.mayTouch(ctx, v, &t) }), nil
}

// CreateToken implements manage.Services.Identity. It also returns the token's text.
func (s *Identity) CreateToken(ctx context.Context, name, principal, ttl string) (gallery.AccessToken, string, error) {
	life, err := lifetime(ttl, 0)
	if err != nil {
		return gallery.AccessToken{}, "", err
	}
	owner, err := s.tokenOwner(ctx, principal)
	if err != nil {
		return gallery.AccessToken{}, "", err
	}
	ctx, secrets := s.secretSource(ctx)
	id := gallery.TokenID(uuid.NewString())
	t := gallery.AccessToken{ID: id, Hash: secrets.hash(id), Name: name, Principal: name, Owner: owner}
	if life > 0 {
		t.Expires = time.Now().Add(life)
	}
	ctx = withTokenRecord(ctx, s.o.State.View(), &t)
	if t, err = put[gallery.AccessToken](ctx, s.core, &command.AccessTokenPut{Token: t}); err != nil {
		return t, "", err
	}
	secret, err := secrets.tokenSecret(t.ID, t.Hash)
	return t, authn.FormatToken(string(t.ID), secret), err
}

func (s *Identity) DeleteToken(ctx context.Context, id string) error {
	v := s.o.State.View()
	if t := v.AccessToken(gallery.TokenID(id)); t != nil {
		if !s.mayTouch(ctx, v, t) {
			return notFound("delete token", id)
		}
		ctx = withTokenRecord(ctx, v, t)
	}
	_, err := s.propose(ctx, &command.AccessTokenDelete{ID: gallery.TokenID(id)})
	return err
}

// mayTouch reports whether the caller may manage a token. The operator manages all, and others those of their tenant.
func (s *Identity) mayTouch(ctx context.Context, v *state.View, t *gallery.AccessToken) bool {
	if p, ok := authn.From(ctx); ok && p.Operator() {
		return true
	}
	owner := v.Principal(t.Owner)
	return owner != nil && visible(ctx, owner.Tenant)
}

// tokenOwner returns the principal of a new token. Only the operator can create operator tokens.
func (s *Identity) tokenOwner(ctx context.Context, name string) (gallery.PrincipalID, error) {
	if name == "" {
		p, _ := authn.From(ctx)
		return p.ID, nil
	}
	p, err := s.principal(ctx, s.o.State.View(), name)
	if err != nil {
		return "", err
	}
	return p.ID, nil
}

// TokenDependents returns what stops working when an access token is deleted.
func (s *Identity) TokenDependents(ctx context.Context, id gallery.TokenID) (v1.TokenDependents, error) {
	v := s.o.State.View()
	out := v1.TokenDependents{Mirrors: []v1.DependentMirror{}}
	if t := v.AccessToken(id); t == nil || !s.mayTouch(ctx, v, t) {
		return out, notFound("get token", string(id))
	}
	for _, m := range v.Mirrors("") {
		switch {
		case m.Token != id:
		case s.o.Access.Allowed(audit.Detached(ctx), actionReadMirror, v.Image(m.Image).Scope(), "") != nil:
			out.HiddenMirrors++
		default:
			out.Mirrors = append(out.Mirrors, v1.DependentMirror{
				Subscription: string(m.Image.Subscription),
				Gallery:      string(m.Image.Gallery),
				Image:        string(m.Image.Image),
			})
		}
	}
	for _, u := range v.AllDownloadURLs() {
		if u.Token == id && time.Now().Before(u.Expires) {
			out.DownloadURLs++
		}
	}
	for _, creator := range state.JoinTokenCreators(v, time.Now()) {
		if creator.Token == id {
			out.JoinTokens++
		}
	}
	return out, nil
}
