package router

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"loggia/api/authn"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

const (
	maxTrackID   = 64 // bytes
	trackTimeout = 5 * time.Second
)

// trackedBody is the body of a request with v1.TrackParam.
type trackedBody struct {
	io.ReadCloser
	blockedSince atomic.Pointer[time.Time] // nil unless a Read is in progress
}

func (b *trackedBody) Read(p []byte) (int, error) {
	b.blockedSince.Store(new(time.Now()))
	defer b.blockedSince.Store(nil)
	return b.ReadCloser.Read(p)
}

// trackKey scopes an id by its caller, so that nobody learns of another caller's requests.
func trackKey(r *http.Request, id string) string {
	p, _ := authn.From(r.Context())
	return p.Actor() + "/" + id
}

// track registers each request that has v1.TrackParam in rt.running while it runs, so that its client can poll its
// state. A commit or a scrub can send nothing for minutes, and a proxy can hide the progress of a request body, so only
// the node can tell the client whether the request is still alive.
func (rt *Router) track(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id := r.URL.Query().Get(v1.TrackParam); id != "" && len(id) <= maxTrackID {
			key := trackKey(r, id)
			body := &trackedBody{ReadCloser: r.Body}
			r = r.WithContext(r.Context()) // the server keeps its own request and body
			r.Body = body
			rt.running.Store(key, body)
			defer rt.running.CompareAndDelete(key, body)
		}
		next.ServeHTTP(w, r)
	})
}

// getRequestState serves GET /v1/requests/{id}. Behind a load balancer, any other node may have the request.
func (rt *Router) getRequestState(w http.ResponseWriter, r *http.Request) {
	var state v1.RequestState
	if body, ok := rt.running.Load(trackKey(r, r.PathValue("id"))); ok {
		state.Running = true
		if since := body.(*trackedBody).blockedSince.Load(); since != nil {
			state.BlockedSeconds = time.Since(*since).Seconds()
		}
	} else if !IsForwarded(r) {
		var err error
		if state, err = rt.requestStateElsewhere(r); err != nil {
			rt.Refuse(w, r, err)
			return
		}
	}
	w.Header().Set("Cache-Control", "no-store")
	respond.JSON(w, http.StatusOK, state)
}

// requestStateElsewhere queries all other live nodes concurrently for the request's state, and ignores those that it
// cannot reach. It fails if no node is running the request and at least one sent an unusable response.
func (rt *Router) requestStateElsewhere(r *http.Request) (found v1.RequestState, unsure error) {
	ctx, cancel := context.WithTimeout(r.Context(), trackTimeout)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, node := range rt.o.State.View().Nodes("") {
		if node.ID == rt.o.Self || !rt.o.Roster.Alive(node.ID) && !rt.o.Roster.Reaches(node.ID) {
			continue
		}
		asking.Go(func() {
			resp, err := rt.o.Peers.Forward(r.WithContext(ctx), node.ID, nil)
			if err != nil {
				return
			}
			defer resp.Body.Close()
			var state v1.RequestState
			err = json.NewDecoder(io.LimitReader(resp.Body, 4<<10)).Decode(&state)

			mu.Lock()
			defer mu.Unlock()
			if err != nil || resp.StatusCode != http.StatusOK {
				unsure = &gallery.Error{Kind: gallery.ErrUnavailable, Message: "a node cannot tell whether it has the request"}
			} else if state.Running {
				found = state
				cancel()
			}
		})
	}
	asking.Wait()
	if found.Running {
		return found, nil
	}
	return found, unsure
}
