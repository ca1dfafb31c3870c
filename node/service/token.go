package service

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

const actionReadMirror = "Microsoft.Compute/galleries/images/read"

func (s *Identity) Tokens(ctx context.Context) (out []resource.Token, err error) {
	v := s.o.State.View()
	for _, t := range v.AccessTokens() {
		if s.mayTouch(ctx, v, t) {
			out = append(out, resource.Token{AccessToken: *t, Obstacle: tokenObstacle(v, t)})
		}
	}
	return out, nil
}

func tokenObstacle(v *state.View, t *gallery.AccessToken) string {
	switch owner := v.Principal(t.Owner); {
	case t.Expired(time.Now()):
		return "expired"
	case owner != nil && owner.Disabled:
		return "principal disabled"
	}
	return ""
}

// CreateToken implements manage.Services.Identity. It also returns the token's text.
func (s *Identity) CreateToken(ctx context.Context, name, principal, ttl string) (gallery.AccessToken, string, error) {
	life, err := lifetime(ttl, 0)
	if err != nil {
		return gallery.AccessToken{}, "", err
	}
	ctx, secrets := s.secretSource(ctx)
	owner, err := s.tokenOwner(ctx, name, principal)
	if err != nil {
		return gallery.AccessToken{}, "", err
	}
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
		if v.Cluster().Version < feature.LastOperatorToken { // from then on, apply checks this
			if err := v.CheckOperatorRemains(time.Now(), t); err != nil {
				return err
			}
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
func (s *Identity) tokenOwner(ctx context.Context, name, principal string) (gallery.PrincipalID, error) {
	if principal == "" {
		caller, _ := authn.From(ctx)
		return caller.ID, s.checkOwnTokenName(ctx, caller, name)
	}
	p, err := s.principal(ctx, s.o.State.View(), principal)
	if err != nil {
		return "", err
	}
	return p.ID, nil
}

// checkOwnTokenName refuses to give the caller's rights to a token that is named after another principal.
func (s *Identity) checkOwnTokenName(ctx context.Context, caller authn.Principal, name string) error {
	if name == "" || s.repeated(ctx, command.KindAccessTokenPut) {
		return nil
	}
	namesake, err := s.principal(ctx, s.o.State.View(), name)
	ambiguous := errors.Is(err, gallery.ErrConflict)
	if !ambiguous && (err != nil || namesake.ID == caller.ID) {
		return nil
	}
	rights := "your own rights"
	if caller.Operator() {
		rights = "all rights, as an operator token"
	}
	return errorf(gallery.ErrConflict, "%.100q is the name of a principal, but the token would have %s; "+
		"add --principal %[1]q for a token of that principal, or choose another name", name, rights)
}

// TokenDependents returns what stops working when an access token is deleted.
func (s *Identity) TokenDependents(ctx context.Context, id gallery.TokenID) (v1.TokenDependents, error) {
	v := s.o.State.View()
	if t := v.AccessToken(id); t == nil || !s.mayTouch(ctx, v, t) {
		return v1.TokenDependents{}, notFound("get token", string(id))
	}
	return s.dependentsOf(ctx, v, id), nil
}

func (s *core) dependentsOf(ctx context.Context, v *state.View, id gallery.TokenID) v1.TokenDependents {
	out := v1.TokenDependents{Mirrors: []v1.DependentMirror{}}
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
	for _, creator := range v.JoinTokenCreators(time.Now()) {
		if creator.Token == id {
			out.JoinTokens++
		}
	}
	for _, creator := range v.SASCreators(time.Now()) {
		if creator.Token == id {
			out.SASURLs++
		}
	}
	return out
}
