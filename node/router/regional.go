package router

import (
	"io"
	"net/http"

	"loggia/api/audit"
	"loggia/gallery"
	"loggia/node/member"
)

// ToRegion runs next if this node is in the region in the path and has no substitute, and otherwise forwards the request there.
func (rt *Router) ToRegion(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		region := gallery.RegionName(r.PathValue("region"))
		var substitute gallery.NodeID
		if region == rt.o.Region {
			substitute = rt.o.Substitutes.SubstituteForAll()
		}
		if IsForwarded(r) || region == rt.o.Region && substitute == "" {
			next.ServeHTTP(w, r)
			return
		}
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
		if err != nil {
			rt.Refuse(w, r, bodyError(err))
			return
		}
		rt.describeEntry(r)
		nodes := []gallery.NodeID{substitute}
		if substitute == "" {
			nodes = rt.workersFirst(rt.o.Roster.NodesIn(region))
		}
		if err := rt.sendToRegion(w, r, region, nodes, body); err != nil {
			rt.Refuse(w, r, err)
		}
	})
}

// sendToRegion tries the nodes of a region in order, and streams the response of the first that can be reached.
func (rt *Router) sendToRegion(w http.ResponseWriter, r *http.Request, region gallery.RegionName, nodes []gallery.NodeID,
	body []byte) error {
	if len(nodes) == 0 {
		return &gallery.Error{Kind: gallery.ErrNotFound, Op: "forward to region", Resource: string(region), Message: "it has no nodes"}
	}
	forwarder := member.Forwarder{Self: rt.o.Self, Links: rt.o.Roster.Links, Peers: rt.o.Peers}
	var last error
	for _, n := range nodes {
		resp, err := forwarder.Forward(r, n, body)
		if err != nil {
			last = err
			continue
		}
		defer resp.Body.Close()
		for name, v := range resp.Header {
			w.Header()[name] = v
		}
		audit.Committed(r.Context())
		w.WriteHeader(resp.StatusCode)
		stream(w, resp.Body)
		return nil
	}
	return last
}

// workersFirst moves the reachable nodes that have a leader and a store to the front.
func (rt *Router) workersFirst(nodes []gallery.NodeID) []gallery.NodeID {
	var first, others []gallery.NodeID
	for _, id := range nodes {
		if rt.o.Roster.Reaches(id) && rt.o.Roster.TakesWork(id) {
			first = append(first, id)
		} else {
			others = append(others, id)
		}
	}
	return append(first, others...)
}

// stream copies a response and flushes after each read.
func stream(w http.ResponseWriter, from io.Reader) {
	out := http.NewResponseController(w)
	b := make([]byte, 32<<10)
	for {
		n, err := from.Read(b)
		if n > 0 {
			if _, werr := w.Write(b[:n]); werr != nil {
				return
			}
			_ = out.Flush() // if the client is gone, the next write fails
		}
		if err != nil {
			return
		}
	}
}
