package router

import (
	"net/http"

	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

// monotonic keeps a client from reading an older state than it has seen, and tells it this node's position.
//
// The position is compared before the handler reads the state and reported afterwards, so both err on the safe side.
// A node that a leader confirms as current serves any client: the position that it was sent then belongs to another
// cluster, or to a history that was lost.
func (rt *Router) monotonic(refuse respond.Refusal, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text := r.Header.Get(v1.MinPositionHeader)
		if text == "" || IsForwarded(r) {
			next.ServeHTTP(w, r)
			return
		}
		var seen v1.Position
		if err := seen.UnmarshalText([]byte(text)); err != nil {
			refuse(w, r, &gallery.Error{Kind: gallery.ErrInvalid, Field: v1.MinPositionHeader, Message: err.Error()})
			return
		}
		if !rt.position().Includes(seen) && !rt.o.Reads.Confirm(r.Context()) && !rt.position().Includes(seen) {
			refuse(w, r, &gallery.Error{
				Kind: gallery.ErrNoLeader,
				Message: "this node in " + string(rt.o.Region) +
					" cannot reach a leader, and its state is older than one that this client has seen, so it may lack a " +
					"revocation; wait until it reconnects, or use another node",
			})
			return
		}
		next.ServeHTTP(&positioned{ResponseWriter: w, router: rt}, r)
	})
}

// positioned adds the node's position to a response that has none when its header is sent.
type positioned struct {
	http.ResponseWriter
	router  *Router
	stamped bool
}

func (p *positioned) stamp() {
	if !p.stamped && p.Header().Get(v1.PositionHeader) == "" {
		p.Header().Set(v1.PositionHeader, p.router.position().String())
	}
	p.stamped = true
}

func (p *positioned) WriteHeader(status int) {
	p.stamp()
	p.ResponseWriter.WriteHeader(status)
}

func (p *positioned) Write(b []byte) (int, error) {
	p.stamp()
	return p.ResponseWriter.Write(b)
}

func (p *positioned) Unwrap() http.ResponseWriter { return p.ResponseWriter }

// reportUnapplied gives a response the position of a forwarded write that this node has not applied yet.
func (rt *Router) reportUnapplied(w http.ResponseWriter, r *http.Request, index uint64) {
	if r.Header.Get(v1.MinPositionHeader) != "" {
		position := rt.position()
		position.Index = max(position.Index, index)
		w.Header().Set(v1.PositionHeader, position.String())
	}
}

// position identifies this node's state for clients.
func (rt *Router) position() v1.Position {
	view := rt.o.State.View()
	cluster := view.Cluster()
	if cluster == nil {
		return v1.Position{}
	}
	return v1.Position{Cluster: string(cluster.ID), Generation: cluster.Generation, Index: view.Index()}
}
