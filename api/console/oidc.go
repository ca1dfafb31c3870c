package console

import (
	"bytes"
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"loggia/api/login"
	"loggia/api/respond"
	"loggia/api/sts"
	"loggia/gallery"
	"loggia/internal/failure"
)

const (
	oidcCookie   = "oidc"
	oidcLifetime = 10 * time.Minute
)

type pendingLogin struct {
	Issuer string
	login.Pending
}

func (h *handler) discover(ctx context.Context, name string) (*login.Session, error) {
	issuer := h.o.Views.Issuer(name)
	if issuer == nil {
		return nil, &gallery.Error{Kind: gallery.ErrNotFound, Message: fmt.Sprintf("there is no OIDC provider named %.64q", name)}
	}
	session, err := login.BeginWithProxy(ctx, login.Issuer{
		URL:          issuer.URL,
		ClientID:     issuer.ClientID,
		ClientSecret: issuer.ClientSecret,
		CACert:       issuer.CACert,
	}, h.o.Proxy)
	if err != nil {
		h.o.Log.Warn("OIDC discovery failed", "issuer", issuer.Name, "error", err)
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable,
			Message: "this node cannot reach the OIDC provider; log in with a token, or see the server log"}
	}
	if issuer.GroupClaim != "" && session.SupportsScope("groups") {
		session.Scopes("groups")
	}
	return session, nil
}

func (h *handler) startOIDC(w http.ResponseWriter, r *http.Request) (any, error) {
	var in struct{ Issuer string }
	if err := respond.Decode(w, r, &in); err != nil {
		return nil, err
	}
	session, err := h.discover(r.Context(), in.Issuer)
	if err != nil {
		return nil, err
	}
	// The browser must return to the host that has the cookie, which need not be the configured api.url.
	origin := r.Header.Get("Origin")
	if !strings.HasPrefix(origin, "https://") {
		origin = h.router.Base(r)
	}
	target, pending := session.Authorize(origin + root + "callback")
	encoded, err := json.Marshal(pendingLogin{in.Issuer, pending})
	if err != nil {
		return nil, err
	}
	return map[string]string{"url": target}, h.cookies.set(w, oidcCookie, encoded, oidcLifetime)
}

// finishOIDC is called by the page that the provider redirects to.
func (h *handler) finishOIDC(w http.ResponseWriter, r *http.Request) (any, error) {
	var in struct{ Code, State string }
	if err := respond.Decode(w, r, &in); err != nil {
		return nil, err
	}
	var pending pendingLogin
	if json.Unmarshal(h.cookies.get(r, oidcCookie), &pending) != nil ||
		subtle.ConstantTimeCompare([]byte(in.State), []byte(pending.State)) != 1 {
		return nil, unauthenticated("this login was not started in this browser within the last 10 minutes; log in again")
	}
	h.cookies.clear(w, oidcCookie)
	session, err := h.discover(r.Context(), pending.Issuer)
	if err != nil {
		return nil, err
	}
	idToken, err := session.Redeem(r.Context(), pending.Pending, in.Code)
	if err != nil {
		return nil, unauthenticated(failure.Detailed(err))
	}
	token, err := h.exchange(r, idToken)
	if err != nil {
		return nil, err
	}
	return struct{}{}, h.startSession(w, r, token)
}

// exchange calls the node's token endpoint, which throttles failures and lets the leader create new users.
func (h *handler) exchange(r *http.Request, idToken string) (string, error) {
	form := url.Values{"grant_type": {sts.GrantExchange}, "subject_token": {idToken},
		"subject_token_type": {"urn:ietf:params:oauth:token-type:id_token"}}.Encode()
	r = r.Clone(r.Context())
	r.URL = &url.URL{Path: "/adfs/oauth2/token"}
	r.Header.Del("Authorization")
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Body = io.NopCloser(strings.NewReader(form))
	r.ContentLength = int64(len(form))
	response := &bufferedResponse{header: http.Header{}}
	h.api.ServeHTTP(response, r)

	var out struct {
		Token       string `json:"access_token"`
		Description string `json:"error_description"`
	}
	if json.Unmarshal(response.Bytes(), &out) != nil || out.Token == "" {
		return "", unauthenticated(cmp.Or(out.Description, "the cluster did not accept the provider's ID token"))
	}
	return out.Token, nil
}

type bufferedResponse struct {
	bytes.Buffer
	header http.Header
}

func (b *bufferedResponse) Header() http.Header { return b.header }
func (b *bufferedResponse) WriteHeader(int)     {}
