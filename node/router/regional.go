package router

import (
	"io"
	"net/http"

	"loggia/api/audit"
	"loggia/gallery"
)

// regional wraps what only a node of the region in the path can do: this node serves it where it is one, else such a node does.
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
				refuse(w, r, unread(err))
				return
			}
			rt.describeEntry(r)
			if err := rt.passTo(w, r, region, body); err != nil {
				refuse(w, r, err)
			}
		})
	}
}

// passTo asks the nodes of a region in turn and streams the answer of the first that can be reached.
func (rt *Router) passTo(w http.ResponseWriter, r *http.Request, region gallery.RegionName, body []byte) error {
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

// stream copies an answer and passes on what has come without waiting for more.
func stream(w http.ResponseWriter, from io.Reader) {
	out := http.NewResponseController(w)
	b := make([]byte, 32<<10)
	for {
		n, err := from.Read(b)
		if n > 0 {
			if _, werr := w.Write(b[:n]); werr != nil {
				return
			}
			_ = out.Flush() // the next write says whether the client is gone
		}
		if err != nil {
			return
		}
	}
}
