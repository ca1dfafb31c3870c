package router

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"loggia/api/authn"
	"loggia/api/authz"
	"loggia/api/azure"
	"loggia/api/console"
	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/api/sas"
	"loggia/api/sts"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/apitable"
)

// Handlers are the APIs that a node serves to clients.
type Handlers struct {
	V1       apitable.Handlers
	Mux      *apitable.Mux  // from Router.NewMux; Router.Handler registers V1 in it
	Verifier authn.Verifier // checks the bearer tokens of /v1
	ARM, STS http.Handler   // from the Router's methods of these names
	SAS      http.Handler
	Console  *console.Console // may be nil
	// Direct maps patterns to handlers that do their own authentication and also run while the node is catching up.
	Direct map[string]http.Handler
}

// Handler combines the APIs into the handler of the client port.
func (rt *Router) Handler(h Handlers) http.Handler {
	h.V1.RequestState = rt.getRequestState
	table := h.V1.Table()
	current := rt.current(rt.Refuse)
	h.Mux.Register(table)
	guarded := authn.Require(h.Verifier, rt.admitHosts(rt.monotonic(rt.Refuse, rt.caller(rt.track(h.Mux)))), rt.Refuse)
	mux := http.NewServeMux()
	for _, route := range table {
		switch route.Auth {
		case apitable.TokenOrSignature:
			mux.Handle(route.Pattern, current(h.V1.Files.Authenticate(rt.caller(h.Mux), guarded)))
		case apitable.Anonymous:
			mux.Handle(route.Pattern, current(h.Mux.Handler(route)))
		case apitable.OwnToken:
			mux.Handle(route.Pattern, h.Mux.Handler(route))
		}
	}
	for pattern, handler := range h.Direct {
		mux.Handle(pattern, handler)
	}
	mux.Handle(sas.Path, current(h.SAS))
	mux.Handle("/", current(guarded))
	return rt.withConsole(h.Console, rt.unlessHeld(rt.dispatch(h.STS, h.ARM, sas.AcceptEscaped(mux))))
}

// dispatch sends requests for the token service and for ARM to their handlers, and all others to rest. It must run
// before a ServeMux, which would redirect the double slashes in the paths of those two APIs.
func (rt *Router) dispatch(tokens, arm, rest http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case sts.Owns(r.URL.Path):
			tokens.ServeHTTP(w, r)
		case azure.Owns(r.URL.EscapedPath()):
			arm.ServeHTTP(w, r)
		case r.Method != http.MethodGet && r.Method != http.MethodHead && strings.HasPrefix(r.URL.Path, "/v1/") &&
			(strings.Contains(r.URL.EscapedPath()+"/", "/../") || strings.Contains(r.URL.EscapedPath()+"/", "/./")):
			// Older clients put a resource name into the path without checking it. The ServeMux would redirect to the
			// cleaned path, and the client would then write to a different resource.
			rt.Refuse(w, r, &gallery.Error{
				Kind:    gallery.ErrInvalid,
				Field:   "path",
				Message: fmt.Sprintf(`%.200q: a write must not have "." or ".." as a segment; check the resource's name`, r.URL.Path),
			})
		default:
			// Events, progress and disks are streamed, and a buffering nginx would hold them back.
			w.Header().Set("X-Accel-Buffering", "no")
			rest.ServeHTTP(w, r)
		}
	})
}

// Refuse responds with an error in the format of /v1.
func (rt *Router) Refuse(w http.ResponseWriter, r *http.Request, err error) {
	respond.Error(rt.o.Log, w, r, err)
}

// NewMux returns an empty mux for /v1, which authorizes each request and forwards it as its route's mode requires.
func (rt *Router) NewMux(access authz.Access, names authz.Names, reads resource.Reads) *apitable.Mux {
	return apitable.NewMux(apitable.Options{Guard: authz.New(access, names, rt.Refuse), Reads: &hostReads{Reads: reads}, Router: rt})
}

// STS returns the token service, which forwards its writes to the leader. own reports whether an origin is this node's.
func (rt *Router) STS(service sts.Service, own func(origin string) bool) http.Handler {
	refuse := func(w http.ResponseWriter, r *http.Request, err error) { sts.Refuse(rt.o.Log, time.Now(), w, r, err) }
	return rt.WhenCurrent(refuse, sts.Handler(sts.Options{
		Service: service,
		Router:  rt,
		Own:     own,
		Clock:   steady.System{},
		Log:     rt.o.Log,
	}))
}

// ARM returns the Resource Manager API. It sets the options that concern routing.
func (rt *Router) ARM(o azure.Options) http.Handler {
	refuse := func(w http.ResponseWriter, r *http.Request, err error) { azure.Refuse(rt.o.Log, w, r, err) }
	o.Router = rt
	o.Log = rt.o.Log
	return rt.WhenCurrent(refuse, azure.Handler(o))
}

// WithCaller implements azure.Router.
func (rt *Router) WithCaller(refuse respond.Refusal, next http.Handler) http.Handler {
	return rt.monotonic(refuse, rt.caller(next))
}
