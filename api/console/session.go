package console

import (
	"net/http"
	"strings"
	"time"

	"loggia/api/audit"
	"loggia/api/respond"
	"loggia/gallery"
)

// A session is the user's token in an encrypted cookie. It needs no write, so a partitioned node can start one.
const (
	sessionCookie   = "session"
	sessionLifetime = 12 * time.Hour
)

func unauthenticated(message string) error {
	return &gallery.Error{Kind: gallery.ErrUnauthenticated, Message: message}
}

func (h *handler) loginWithToken(w http.ResponseWriter, r *http.Request) (any, error) {
	var in struct{ Token string }
	if err := respond.Decode(w, r, &in); err != nil {
		return nil, err
	}
	return struct{}{}, h.startSession(w, r, strings.TrimSpace(in.Token))
}

func (h *handler) startSession(w http.ResponseWriter, r *http.Request, token string) error {
	if _, err := h.o.Verifier.Verify(r.Context(), token); err != nil {
		return err
	}
	return h.cookies.set(w, sessionCookie, []byte(token), sessionLifetime)
}

func (h *handler) logout(w http.ResponseWriter, _ *http.Request) (any, error) {
	h.cookies.clear(w, sessionCookie)
	return struct{}{}, nil
}

// withSession replaces the session cookie with the bearer token in it, which next must verify.
func (h *handler) withSession(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token := h.cookies.get(r, sessionCookie)
		if token == nil {
			audit.Committed(r.Context()) // opening the login page is not a failed login
			h.refuse(w, r, unauthenticated("you are not logged in"))
			return
		}
		r = r.Clone(r.Context())
		r.Header.Del("Cookie")
		r.Header.Set("Authorization", "Bearer "+string(token))
		next.ServeHTTP(w, r)
	})
}
