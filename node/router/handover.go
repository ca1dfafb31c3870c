package router

import (
	"context"
	"net/http"

	"loggia/gallery"
	"loggia/node/raftclient"
)

// ToOutgoingLeader serves a request that replaces the leader. ToLeader would repeat it with each successor. This sets
// the parameter from to the current leader, unless the client has, and forwards the request only to that node. Once
// that node no longer leads, next runs here and reports the result.
func (rt *Router) ToOutgoingLeader(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), forwardTimeout)
		defer cancel()
		leader, err := rt.o.Leader.WaitLeader(ctx)
		if leader == rt.o.Self { // the request is authorized against this node's state
			err = rt.o.Leader.WaitLeaderReady(ctx)
		}
		if err != nil {
			rt.Refuse(w, r, err)
			return
		}
		query := r.URL.Query()
		if query.Get("from") == "" {
			query.Set("from", string(leader))
			r.URL.RawQuery = query.Encode()
		}
		if IsForwarded(r) || leader == rt.o.Self || leader != gallery.NodeID(query.Get("from")) {
			next.ServeHTTP(w, r)
			return
		}

		rt.describeEntry(r)
		during, over := rt.o.Leader.While(ctx, leader)
		defer over()
		response, err := raftclient.Forwarder{Peers: rt.o.Peers}.Forward(r.WithContext(during), leader, nil)
		switch {
		case err == nil:
			defer response.Body.Close()
			_ = rt.relay(w, r, response) // never fails
		case during.Err() != nil && ctx.Err() == nil:
			next.ServeHTTP(w, r)
		default:
			rt.Refuse(w, r, err)
		}
	})
}
