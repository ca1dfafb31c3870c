package apitable

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"loggia/api/authz"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// Options is what a Mux needs from the node.
type Options struct {
	Guard  *authz.Guard
	Reads  resource.Reads
	Router Router
}

// Router brings a request to the node that must serve it. *router.Router implements it.
type Router interface {
	// ToLeader, ToRegion and ToHolder run a handler if this is the right node, and otherwise forward the request.
	ToLeader(http.Handler) http.Handler
	ToRegion(http.Handler) http.Handler
	ToHolder(http.Handler) http.Handler
	// ToNewHolder forwards a request to take over an upload, if this node leaves that to another.
	ToNewHolder(http.Handler) http.Handler
	// ToOutgoingLeader is ToLeader for a request that must not be repeated with the next leader.
	ToOutgoingLeader(http.Handler) http.Handler
	// FindHolder brings the row of the upload in the path up to date.
	FindHolder(http.Handler) http.Handler
	Refuse(http.ResponseWriter, *http.Request, error)
}

// Mux serves the routes of authenticated callers.
type Mux struct {
	o   Options
	mux *http.ServeMux
}

// NewMux returns a Mux without routes. It exists before the handlers, because one of them sends requests through it.
func NewMux(o Options) *Mux { return &Mux{o: o, mux: http.NewServeMux()} }

// Register adds the routes that are not public.
func (m *Mux) Register(table []Route) {
	for _, route := range table {
		if !route.Public() {
			m.mux.Handle(route.Pattern, m.refuseDryRuns(route, m.Handler(route)))
		}
	}
}

// Handler wraps the handler of a route in its mode and its permission check. It panics if the route lacks either.
func (m *Mux) Handler(route Route) http.Handler {
	method, path, _ := strings.Cut(route.Pattern, " ")
	guard := func(h http.Handler) http.Handler {
		if route.Public() {
			return h
		}
		return m.o.Guard.Protect(authz.Rule{
			Path:     path,
			Action:   route.Action,
			At:       route.At,
			Shared:   route.Shared,
			NoChange: route.NoChange,
			Optional: route.Optional,
			Filtered: route.Filtered,
			Hosts:    slices.Contains(openToHosts, route.ID),
		}, h)
	}

	serve := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var err error
		if route.Mode == Read && method == http.MethodGet {
			err = m.o.Reads.Fresh(r.Context(), resource.ScopeOf(r.Context()).Gallery(r.PathValue("g")))
		}
		if err == nil {
			err = route.Handler.serve(w, r)
		}
		if err != nil {
			m.o.Router.Refuse(w, r, err)
		}
	})

	// Reads and writes are authorized against current state, so the barrier and the forwarding come first.
	switch route.Mode {
	case Local:
		return guard(serve)
	case Read:
		return m.afterBarrier(guard(serve))
	case Write, Leader:
		return m.o.Router.ToLeader(guard(serve))
	case Handover:
		return m.o.Router.ToOutgoingLeader(guard(serve))
	case Regional:
		return guard(m.o.Router.ToRegion(serve))
	case NewHolder:
		return m.o.Router.FindHolder(guard(m.o.Router.ToNewHolder(serve)))
	case Holder:
		return m.o.Router.FindHolder(guard(m.o.Router.ToHolder(serve)))
	}
	panic(fmt.Sprintf("route %s has no mode", route.Pattern))
}

func (m *Mux) afterBarrier(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		age, stale, err := m.o.Reads.Barrier(r.Context(), r.URL.Query().Get("consistency"))
		if err != nil {
			m.o.Router.Refuse(w, r, err)
			return
		}
		if stale {
			w.Header().Set(v1.AgeHeader, strconv.FormatFloat(age.Seconds(), 'f', 3, 64))
		}
		next.ServeHTTP(w, r)
	})
}

// ServeHTTP implements http.Handler. An unknown path gets an error in the API's format.
func (m *Mux) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h, pattern := m.mux.Handler(r); pattern == "" {
		probe := statusProbe{header: http.Header{}}
		h.ServeHTTP(&probe, r)
		if probe.status == http.StatusNotFound {
			w.Header().Set(v1.UnsupportedHeader, v1.UnsupportedRoute)
			m.o.Router.Refuse(w, r, &gallery.Error{Kind: gallery.ErrNotFound, Resource: r.URL.Path, Message: "no such route"})
			return
		}
	}
	m.mux.ServeHTTP(w, r)
}

// statusProbe records the status of a response and drops the rest.
type statusProbe struct {
	header http.Header
	status int
}

func (p *statusProbe) Header() http.Header         { return p.header }
func (p *statusProbe) WriteHeader(status int)      { p.status = status }
func (p *statusProbe) Write(b []byte) (int, error) { return len(b), nil }
