package oci

import (
	"cmp"
	"fmt"
	"net/http"

	"loggia/api/feed"
	"loggia/api/respond"
	"loggia/gallery"
)

// Most clients choose how to authenticate from the response to GET /v2/, which names no feed. After 200 they would send
// no credentials to a private feed, and after a Basic challenge they would demand some for an anonymous one. A Bearer
// challenge suits both.
//
// The bearer token is the password itself. Every request is thus checked against the current state, on any node, and
// rotating a secret leaves no token behind.
const (
	tokenPath      = feed.RegistryPath + "token"
	anonymousToken = "anonymous"
)

// password returns the credential of a request, or "" for an anonymous one.
func password(r *http.Request) string {
	if p := feed.Password(r); p != anonymousToken {
		return p
	}
	return ""
}

func (h *handler) ping(w http.ResponseWriter, r *http.Request) error {
	if feed.Password(r) != anonymousToken {
		if err := h.catalog.Authenticate(r.Context(), feed.Password(r)); err != nil {
			return err
		}
	}
	respond.JSON(w, http.StatusOK, struct{}{})
	return nil
}

func (h *handler) token(w http.ResponseWriter, r *http.Request) error {
	if r.Method != http.MethodGet { // containerd tries the OAuth 2.0 form first, and falls back after 404
		return newError(http.StatusNotFound, "UNSUPPORTED", "request a token with GET and Basic credentials")
	}
	token := password(r)
	if token != "" {
		// Clients keep one login per host. A stale one fails "login", which has no scope, but not an anonymous pull.
		if err := h.catalog.Authenticate(r.Context(), token); unauthenticated(err) && r.URL.Query().Has("scope") {
			token = ""
		} else if err != nil {
			return err
		}
	}
	w.Header().Set("Cache-Control", "no-store")
	respond.JSON(w, http.StatusOK, map[string]string{"token": cmp.Or(token, anonymousToken)})
	return nil
}

func unauthenticated(err error) bool {
	return err != nil && (gallery.KindOf(err) == gallery.ErrUnauthenticated || gallery.KindOf(err) == gallery.ErrExpired)
}

// challenge returns the WWW-Authenticate header for a request that failed to authenticate.
func (h *handler) challenge(r *http.Request) string {
	if r.URL.Path == tokenPath {
		return `Basic realm="loggia"`
	}
	challenge := fmt.Sprintf(`Bearer realm=%q,service="loggia"`, h.origin.Base(r)+tokenPath)
	if route := routePattern.FindStringSubmatch(r.URL.Path); route != nil {
		challenge += fmt.Sprintf(`,scope="repository:%s:pull"`, route[1]) // open has validated the name
	}
	if feed.Password(r) != "" {
		challenge += `,error="invalid_token"` // containerd would otherwise repeat the request with the same token
	}
	return challenge
}
