package authn

import (
	"context"
	"net/http"
	"strings"
	"time"

	"loggia/gallery"
)

// Principal is an authenticated caller: a principal of a tenant, or the operator.
type Principal struct {
	ID     gallery.PrincipalID   // "": the operator, who may do everything
	Tenant gallery.TenantID      //
	Kind   gallery.PrincipalKind //
	AppID  gallery.AppID         // of a service principal: its client id
	Name   string                // for display
	Groups []gallery.PrincipalID // direct and nested memberships
	Token  gallery.TokenID       // the access token that the caller presented, if any
	Until  time.Time             // expiry of the presented credential; zero means never
	// Login is the credential with which the caller has logged in. It is empty for an access token.
	Login gallery.LoginCredential
	// Host is set if the caller is a host's agent. ID is then the same id, and Token is the id of its credential.
	Host gallery.HostID
	// UnmatchedGroup is a value of the login's group claim that differs from a group's subject only by its path.
	UnmatchedGroup string
}

func (p Principal) Operator() bool { return p.ID == "" }

// Actor returns the name under which the caller's writes are recorded: its object id, or the operator's token name.
func (p Principal) Actor() string {
	if p.Operator() {
		return p.Name
	}
	return string(p.ID)
}

// Client returns the caller's name in Azure's messages: a service principal's client id, or a user's name.
func (p Principal) Client() string {
	if p.AppID != "" {
		return string(p.AppID)
	}
	return p.Name
}

// Verifier checks whether a token is currently valid.
type Verifier interface {
	// Verify returns the token's principal, or an error of the kind gallery.ErrUnauthenticated.
	Verify(ctx context.Context, token string) (Principal, error)
}

type key struct{}

// From returns the caller that Require has authenticated.
func From(ctx context.Context) (Principal, bool) {
	p, ok := ctx.Value(key{}).(Principal)
	return p, ok
}

// With returns a context that carries the caller.
func With(ctx context.Context, p Principal) context.Context {
	return context.WithValue(ctx, key{}, p)
}

// Require passes requests with a valid bearer token to next, and all others to refuse.
func Require(v Verifier, next http.Handler, refuse func(http.ResponseWriter, *http.Request, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p, err := v.Verify(r.Context(), bearer(r.Header.Get("Authorization")))
		if err != nil {
			w.Header().Set("WWW-Authenticate", `Bearer error="invalid_token"`)
			refuse(w, r, err)
			return
		}
		ctx := context.WithValue(With(r.Context(), p), operatorKey{}, p.Operator())
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

type operatorKey struct{}

// HasOperatorToken reports whether Require has found the operator's token in the request. A download URL that the
// operator has created does not count: it acts with its creator's rights, but anybody may hold it.
func HasOperatorToken(ctx context.Context) bool {
	found, _ := ctx.Value(operatorKey{}).(bool)
	return found
}

func bearer(header string) string {
	scheme, token, _ := strings.Cut(header, " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

// Optional adds the principal to requests with a valid bearer token, and passes all others on without one.
func Optional(v Verifier, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if token := bearer(r.Header.Get("Authorization")); token != "" {
			if p, err := v.Verify(r.Context(), token); err == nil {
				r = r.WithContext(With(r.Context(), p))
			}
		}
		next.ServeHTTP(w, r)
	})
}
