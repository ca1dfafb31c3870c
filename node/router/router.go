// Package router routes the requests of clients to the APIs, authenticates them, and forwards those that another node
// must serve.
package router

import (
	"context"
	"log/slog"
	"net/http"
	"sync"

	"loggia/api/authn"
	"loggia/api/peer"
	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/node/member"
	"loggia/node/raftclient"
	"loggia/node/reach"
)

// Leadership is the part of Raft that a Router needs.
type Leadership interface {
	IsLeader() bool
	// WaitLeaderReady waits until this node, as the leader, has applied everything that earlier leaders acknowledged.
	WaitLeaderReady(ctx context.Context) error
	// WaitLeader blocks until a leader is known.
	WaitLeader(ctx context.Context) (gallery.NodeID, error)
	// While returns a context that is also canceled when another node becomes the leader.
	While(ctx context.Context, leader gallery.NodeID) (context.Context, context.CancelFunc)
	WaitApplied(ctx context.Context, index uint64) error
	Applied() uint64
}

// Freshness tells how current the local state is. *raftclient.Reads implements it.
type Freshness interface {
	// CaughtUp reports whether the node has applied enough of the Raft log since its start to serve requests.
	CaughtUp() bool
	// Confirm reports whether the state could be brought up to date.
	Confirm(context.Context) bool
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
	Roster  member.Roster
	State   raftclient.State
	Reads   Freshness
	Hold    Hold // may be nil
	Intake  *admission.Intake
	Log     *slog.Logger

	Substitutes Substitutes
}

// Router sends each request to the right API and the right node. It is safe for concurrent use.
type Router struct {
	o           Options
	uploadSlots *admission.Limiter // limits the requests that are streamed to the node that holds an upload
	queuedHosts admission.Locks
	running     sync.Map // trackKey -> *trackedBody
}

func New(o Options) *Router { return &Router{o: o, uploadSlots: admission.New(uploadForwardLimits)} }

// baseHeader carries the origin that the client of a forwarded request used.
const baseHeader = "Loggia-Base"

// Base returns the origin that a request's client used to reach the cluster, without a trailing slash.
func (rt *Router) Base(r *http.Request) string {
	if b := r.Header.Get(baseHeader); b != "" && IsForwarded(r) {
		return b
	}
	if rt.o.URL != "" {
		return rt.o.URL
	}
	return "https://" + r.Host // the port accepts only TLS
}

// current returns middleware that refuses requests while this node is catching up, because its state may not yet
// contain a token or an upload that is valid.
func (rt *Router) current(refuse respond.Refusal) func(next http.Handler) http.Handler {
	return func(next http.Handler) http.Handler { return rt.WhenCurrent(refuse, next) }
}

// WhenCurrent refuses requests while the node catches up.
func (rt *Router) WhenCurrent(refuse respond.Refusal, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !rt.o.Reads.CaughtUp() {
			refuse(w, r, &gallery.Error{Kind: gallery.ErrUnavailable,
				Message: "this node is catching up with the cluster; try again in a moment"})
			return
		}
		next.ServeHTTP(w, r)
	})
}

// regionHeader carries the region that first received a forwarded request.
const regionHeader = "Loggia-Region"

// describeEntry adds this node's region and origin to a request that it is about to forward.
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

// caller adds the principal, the idempotency key and the receiving region to the request's context.
func (rt *Router) caller(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := resource.Caller{Region: rt.o.Region, Node: rt.o.Self}
		p, ok := authn.From(r.Context())
		if ok {
			c.Principal = p.Actor()
		}
		if id := r.Header.Get(v1.RequestIDHeader); id != "" {
			// Keys are scoped by caller, so that nobody can get the result of another caller's request.
			c.RequestID = p.Actor() + "/" + id
		}
		if home := gallery.RegionName(r.Header.Get(v1.HomeRegionHeader)); home != "" && rt.o.State.View().Region(home) != nil {
			c.Home = home
		} else if p.Host != "" {
			c.Home = reach.HostRegion(rt.o.State.View(), p.Host)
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
