// Package console serves the web console below /ui/: its files, its login, and the reads that its pages need.
// Everything else, including every write, goes to the public APIs with the user's own token.
package console

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"path"
	"strings"
	"time"

	"loggia/api/authn"
	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/outgoing"
	"loggia/internal/steady"
	"loggia/web"
)

const (
	root      = "/ui/"
	apiPrefix = root + "api"

	// scriptHeader marks the requests of the console's script. Other origins cannot set it, since no route allows CORS.
	scriptHeader = "Loggia-Console"

	contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
)

type Options struct {
	Node     gallery.NodeID
	Secret   []byte // the cluster secret, so that a session is valid on every node
	Verifier authn.Verifier
	Views    Views
	Proxy    outgoing.Proxy // for requests to OIDC providers
	Clock    steady.Source
	Log      *slog.Logger
}

// Router is what the console needs from the node's router.
type Router interface {
	respond.Origin
	// WhenCurrent refuses requests while the node catches up.
	WhenCurrent(refuse respond.Refusal, next http.Handler) http.Handler
	// RelayToNode lets another node serve a request. If it returns an error, nothing was written.
	RelayToNode(http.ResponseWriter, *http.Request, gallery.NodeID) error
}

// Console is safe for concurrent use.
type Console struct {
	o       Options
	cookies *cookieJar
	links   *linkStore
}

func New(o Options) (*Console, error) {
	cookies, err := newCookieJar(o.Secret, o.Clock)
	return &Console{o: o, cookies: cookies, links: &linkStore{clock: o.Clock}}, err
}

type handler struct {
	*Console
	router Router
	api    http.Handler // serves all paths that are not the console's
}

// endpoint returns a JSON response, or nil if it has written the response itself.
type endpoint func(http.ResponseWriter, *http.Request) (any, error)

// Handler puts the console in front of the node's APIs.
func (c *Console) Handler(router Router, api http.Handler) http.Handler {
	h := &handler{c, router, api}
	script := http.NewServeMux()
	script.Handle("POST /ui/auth/token", h.serve(h.loginWithToken))
	script.Handle("POST /ui/auth/links", h.serve(h.createLink))
	script.Handle("POST /ui/auth/links/{node}", h.serve(h.redeemLink))
	script.Handle("POST /ui/auth/oidc/start", h.serve(h.startOIDC))
	script.Handle("POST /ui/auth/oidc/finish", h.serve(h.finishOIDC))
	script.Handle("POST /ui/auth/logout", h.serve(h.logout))
	script.Handle("/ui/data/", h.withSession(h.afterBarrier(authn.Require(c.o.Verifier, h.views(), h.refuse))))
	script.Handle(apiPrefix+"/", h.withSession(http.StripPrefix(apiPrefix, api)))

	mux := http.NewServeMux()
	for _, prefix := range []string{"/ui/auth/", "/ui/data/", apiPrefix + "/"} {
		mux.Handle(prefix, h.sameOrigin(router.WhenCurrent(h.refuse, script)))
	}
	mux.Handle(root, h.serve(serveAsset))

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/" && r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/html"):
			http.Redirect(w, r, root, http.StatusFound)
		case strings.HasPrefix(r.URL.Path+"/", root):
			w.Header().Set("Content-Security-Policy", contentSecurityPolicy)
			w.Header().Set("Cross-Origin-Opener-Policy", "same-origin")
			w.Header().Set("Referrer-Policy", "no-referrer")
			w.Header().Set("X-Content-Type-Options", "nosniff")
			w.Header().Set("Cache-Control", "no-store")
			mux.ServeHTTP(w, r)
		default:
			api.ServeHTTP(w, r)
		}
	})
}

func (h *handler) serve(e endpoint) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, err := e(w, r); err != nil {
			h.refuse(w, r, err)
		} else if body != nil {
			respond.JSON(w, http.StatusOK, body)
		}
	})
}

func (h *handler) refuse(w http.ResponseWriter, r *http.Request, err error) {
	respond.Error(h.o.Log, w, r, err)
}

// sameOrigin is the CSRF protection. SameSite cookies alone would admit other ports and sibling hosts.
func (h *handler) sameOrigin(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if site := r.Header.Get("Sec-Fetch-Site"); r.Header.Get(scriptHeader) == "" || site != "" && site != "same-origin" {
			h.refuse(w, r, &gallery.Error{Kind: gallery.ErrForbidden,
				Message: "only the console's own pages may call this route; programs use /v1 with a bearer token"})
			return
		}
		next.ServeHTTP(w, r)
	})
}

// contentTypes avoids the host's MIME tables: browsers refuse a module that has the wrong type.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".svg":  "image/svg+xml",
}

// serveAsset serves /ui/static/. Any other path is a deep link and gets the page.
func serveAsset(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, root)
	if !strings.HasPrefix(name, "static/") {
		name = "static/index.html"
	}
	content, err := fs.ReadFile(web.Files, name)
	if err != nil || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return nil, &gallery.Error{Kind: gallery.ErrNotFound, Resource: r.URL.Path, Message: "no such route"}
	}
	w.Header().Set("Content-Type", contentTypes[path.Ext(name)])
	w.Header().Set("Cache-Control", "no-cache")
	w.Header().Set("ETag", fmt.Sprintf("%q", digest.Of(content).Short()))
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
	return nil, nil
}
