// Package sts is the token service for OAuth 2.0 clients. It serves discovery documents, the token endpoint and the
// public signing keys.
package sts

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/steady"
)

// Router is what the handler needs from the node's router.
type Router interface {
	respond.Origin
	// OnLeader runs next on the leader.
	OnLeader(refuse respond.Refusal, next http.Handler) http.Handler
}

// Options is what a handler needs.
type Options struct {
	Service Service
	Router  Router
	// Own reports whether an origin is this node's. Without that check, an assertion for another server could be
	// replayed here by sending that server's name as the host.
	Own   func(base string) bool
	Clock steady.Source
	Log   *slog.Logger
}

// Handler serves the paths for which Owns is true. They need no token.
func Handler(o Options) http.Handler {
	return &handler{o: o, failures: newThrottle(o.Clock)}
}

type handler struct {
	o        Options
	failures *throttle
}

// methods lists the allowed methods of each endpoint.
var methods = map[endpoint][]string{
	metadataEndpoint: {http.MethodGet, http.MethodHead}, discoveryEndpoint: {http.MethodGet, http.MethodHead},
	keysEndpoint: {http.MethodGet, http.MethodHead}, tokenEndpoint: {http.MethodPost},
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	where, prefix := locate(r.URL.Path)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if allowed := strings.Join(methods[where], ", "); !strings.Contains(allowed, r.Method) {
		w.Header().Set("Allow", allowed)
		h.refuse(w, r, &Error{
			Code:        "invalid_request",
			Number:      900561,
			Description: "The endpoint only accepts " + allowed + " requests.",
			Status:      http.StatusMethodNotAllowed,
		})
		return
	}
	switch where {
	case metadataEndpoint:
		h.metadata(w, r)
	case discoveryEndpoint:
		h.discovery(w, r, prefix)
	case keysEndpoint:
		h.publicKeys(w, r)
	case tokenEndpoint:
		h.token(w, r, prefix)
	}
}

func (h *handler) token(w http.ResponseWriter, r *http.Request, prefix []string) {
	form, raw, err := readForm(w, r)
	var g Grant
	if err == nil {
		g, err = grant(form, r.Header.Get("Authorization"))
	}
	if err != nil {
		h.refuse(w, r, err)
		return
	}
	g.Tenant, g.Audiences = tenantOf(prefix), h.audiences(r, prefix)

	if wait := h.failures.wait(g.Client, address(r)); wait > 0 {
		h.refuse(w, r, &Error{
			Code:        "temporarily_unavailable",
			Number:      50196,
			Description: "Too many failed attempts; wait before you try again.",
			Status:      http.StatusTooManyRequests,
			RetryAfter:  wait,
		})
		return
	}

	err = h.try(w, r, g)
	if !errors.Is(err, ErrWrite) {
		h.finish(w, r, g, err)
		return
	}

	g.Write = true
	r.Body = io.NopCloser(bytes.NewReader(raw))
	h.o.Router.OnLeader(h.refuse, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.finish(w, r, g, h.try(w, r, g))
	})).ServeHTTP(w, r)
}

// audiences returns the valid audiences of a client assertion: this endpoint's URL and the issuer's name.
func (h *handler) audiences(r *http.Request, prefix []string) []string {
	var out []string
	if n, err := h.o.Service.Names(); err == nil {
		out = append(out, n.Issuer)
	}
	if base := h.o.Router.Base(r); h.o.Own(base) {
		root := base + "/" + strings.Join(prefix, "/")
		out = append(out, root, root+"/v2.0", root+"/oauth2/token", root+"/oauth2/v2.0/token")
	}
	return out
}

// issued is a successful token response (RFC 6749, section 5.1), with the times that Azure's libraries also read.
type issued struct {
	Type       string `json:"token_type"`
	ExpiresIn  int    `json:"expires_in"`
	ExtExpires int    `json:"ext_expires_in"`
	ExpiresOn  int64  `json:"expires_on"`
	NotBefore  int64  `json:"not_before"`
	IssuedType string `json:"issued_token_type,omitempty"`
	Token      string `json:"access_token"`
}

func (h *handler) try(w http.ResponseWriter, r *http.Request, g Grant) error {
	a, err := h.o.Service.Token(r.Context(), g)
	if err != nil {
		return err
	}
	out := issued{Type: "Bearer", ExpiresOn: a.Expires.Unix(), NotBefore: a.Issued.Unix(), Token: a.Token}
	out.ExpiresIn = int(a.Expires.Sub(a.Issued)/time.Second) - 1
	out.ExtExpires = out.ExpiresIn
	if g.Type == GrantExchange {
		out.IssuedType = typeAccess
	}
	writeUncached(w, http.StatusOK, out)
	return nil
}

// writeUncached writes a JSON response that must not be cached (RFC 6749, section 5.1).
func writeUncached(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Pragma", "no-cache")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // fails only if the client is gone
}

// finish records the outcome of a login for throttling, and responds if it failed.
func (h *handler) finish(w http.ResponseWriter, r *http.Request, g Grant, err error) {
	if err == nil {
		h.failures.passed(g.Client, address(r))
		return
	}
	var e *Error
	if errors.As(err, &e) && (e.Code == ErrClient.Code || e.Code == ErrSubjectToken.Code) && !errors.Is(err, ErrInconclusive) {
		h.failures.failed(g.Client, address(r))
	}
	h.refuse(w, r, err)
}

// Service is what the handlers need from the node.
type Service interface {
	// Names returns the cluster's names for the documents. It fails before bootstrap.
	Names() (Names, error)
	// Keys returns the public keys that tokens may be signed with, each a JWK.
	Keys() []json.RawMessage
	// Token issues a token for a grant. It returns an *Error, or ErrWrite if the leader must serve the grant.
	Token(ctx context.Context, g Grant) (Answer, error)
}

// Names are the cluster's names in tokens and documents.
type Names struct {
	Cluster  gallery.ClusterID
	Tenant   gallery.TenantID // the default one
	Issuer   string           // of access tokens
	Audience string           // of access tokens
}

// Grant is a well-formed token request.
type Grant struct {
	Type         string   // GrantClient or GrantExchange
	Tenant       string   // from the path; empty means any
	Client       string   // the client id
	Secret       string   // a client has either a secret or an assertion
	Assertion    string   // RFC 7523
	Audiences    []string // the valid audiences of the assertion
	SubjectToken string   // an external provider's ID token
	Write        bool     // this node is the leader and may write
}

// The grants.
const (
	GrantClient   = "client_credentials"
	GrantExchange = "urn:ietf:params:oauth:grant-type:token-exchange"
)

// Answer is an access token.
type Answer struct {
	Token           string
	Issued, Expires time.Time
}
