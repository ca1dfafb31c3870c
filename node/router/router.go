// Package router is the node's HTTP surface: it routes, authenticates, and passes writes on to the leader.
package router

import (
	"context"
	"log/slog"
	"net/http"

	"loggia/api/authn"
	"loggia/api/peer"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// Leadership is what the front asks of consensus.
type Leadership interface {
	IsLeader() bool
	// Settle waits until this node, which leads, has applied what its predecessors acknowledged.
	Settle(ctx context.Context) error
	// WaitLeader blocks until a leader is known.
	WaitLeader(ctx context.Context) (gallery.NodeID, error)
	// While returns a context that ends, too, when another node leads.
	While(ctx context.Context, leader gallery.NodeID) (context.Context, context.CancelFunc)
	WaitApplied(ctx context.Context, index uint64) error
	Applied() uint64
}

// Options is what a Router needs to decide which node serves a request, and to forward it there.
type Options struct {
	Self   gallery.NodeID
	Region gallery.RegionName
	// URL is the configured external origin. If it is empty, the host of each request is used.
	URL     string
	Leader  Leadership
	Peers   *peer.Client
	Uploads Uploads
	// Nodes lists the nodes of a region, starting with those that are likely to respond.
	Nodes func(gallery.RegionName) []gallery.NodeID
	// CaughtUp reports whether the node has applied enough of the Raft log since its start to serve requests.
	CaughtUp func() bool
	// Position identifies the node's state. Confirm reports whether that could be brought up to date.
	Position func() v1.Position
	Confirm  func(context.Context) bool
	Log      *slog.Logger
}

// Router sends each request to the right API and the right node. It is safe for concurrent use.
type Router struct{ o Options }

// New returns a Router.
func New(o Options) *Router { return &Router{o: o} }

// baseHeader tells the leader under which origin a forwarded request came in.
const baseHeader = "Loggia-Base"

// Base is the origin under which the sender of a request reached the cluster, without a slash at its end.
func (rt *Router) Base(r *http.Request) string {
	if b := r.Header.Get(baseHeader); b != "" && IsForwarded(r) {
		return b
	}
	if rt.o.URL != "" {
		return rt.o.URL
	}
	return "https://" + r.Host // the port speaks nothing but TLS
}

// refusal answers an error in the words of a surface: each has clients that understand no other's.
type refusal func(w http.ResponseWriter, r *http.Request, err error)

// current refuses while this node is catching up: a token or an upload that it has not heard of yet
// may well exist.
func (rt *Router) current(refuse refusal) func(next http.Handler) http.Handler {
	return func(next http.Handler) http.Handler { return rt.whenCurrent(refuse, next) }
}

func (rt *Router) whenCurrent(refuse refusal, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !rt.o.CaughtUp() {
			refuse(w, r, &gallery.Error{Kind: gallery.ErrUnavailable, Message: "this node is catching up with the cluster; try again in a moment"})
			return
		}
		next.ServeHTTP(w, r)
	})
}

// regionHeader tells the leader where a forwarded request came in.
const regionHeader = "Loggia-Region"

// describeEntry tells the node that a request is forwarded to where it came in.
func (rt *Router) describeEntry(r *http.Request) {
	r.Header.Set(regionHeader, string(rt.o.Region))
	r.Header.Set(baseHeader, rt.Base(r))
}

type forwardedKey struct{}

// Forwarded adapts the client API for requests that another node forwarded. They carry the client's credentials and
// are never forwarded again.
func Forwarded(clients http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		clients.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), forwardedKey{}, true)))
	})
}

// caller says who asks, and where.
func (rt *Router) caller(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := resource.Caller{Region: rt.o.Region}
		p, ok := authn.From(r.Context())
		if ok {
			c.Principal = p.Actor()
		}
		if id := r.Header.Get(v1.RequestIDHeader); id != "" {
			// Everybody's ids are their own: nobody gets the result of another's request by naming its id.
			c.RequestID = p.Actor() + "/" + id
		}
		if IsForwarded(r) {
			if name, err := gallery.ParseRegionName(r.Header.Get(regionHeader)); err == nil {
				c.Region = name
			}
		}
		next.ServeHTTP(w, r.WithContext(resource.WithCaller(r.Context(), c)))
	})
}

// IsForwarded reports whether a request came through Forwarded.
func IsForwarded(r *http.Request) bool {
	is, _ := r.Context().Value(forwardedKey{}).(bool)
	return is
}
