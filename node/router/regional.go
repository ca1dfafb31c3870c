package router

import (
	"io"
	"net/http"

	"loggia/api/audit"
	"loggia/gallery"
)

// regional returns middleware for requests that a node of the region in the path must serve. Other nodes forward them.
func (rt *Router) regional(refuse refusal) func(next http.Handler) http.Handler {
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			region := gallery.RegionName(r.PathValue("region"))
			if IsForwarded(r) || region == rt.o.Region {
				next.ServeHTTP(w, r)
				return
			}
			body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
			if err != nil {
				refuse(w, r, bodyError(err))
				return
			}
			rt.describeEntry(r)
			if err := rt.sendToRegion(w, r, region, body); err != nil {
				refuse(w, r, err)
			}
		})
	}
}

// sendToRegion tries the nodes of a region in order, and streams the response of the first that can be reached.
func (rt *Router) sendToRegion(w http.ResponseWriter, r *http.Request, region gallery.RegionName, body []byte) error {
	nodes := rt.o.Nodes(region)
	if len(nodes) == 0 {
		return &gallery.Error{Kind: gallery.ErrNotFound, Op: "forward to region", Resource: string(region), Message: "it has no nodes"}
	}
	var last error
	for _, n := range nodes {
		resp, err := rt.o.Peers.Forward(r, n, body)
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
