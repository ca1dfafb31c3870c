package router

import (
	"context"
	"math/rand/v2"
	"net/http"
	"path"
	"strconv"
	"time"

	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/httpclient"
)

// A refused agent returns after 1 to 3 times this many seconds.
const minRetryAfter = 3

// errBusy has status 429, because agents respond to 503 with a new connection to the next node.
var errBusy = &gallery.Error{Kind: gallery.ErrLimit, Message: "the node has too many requests of hosts; try again later"}

// admitHosts paces the requests of hosts, except downloads, which have their own queue. It refuses only the polls of
// agents that say they will try again. A host has one request in the queue at a time, so it cannot fill it.
func (rt *Router) admitHosts(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p, _ := authn.From(r.Context()); p.Host != "" && !isDownload(r.URL.Path) {
			deferrable := r.Method == http.MethodPost && r.Header.Get(httpclient.DeferrableHeader) != ""
			if rt.queuedHosts.With(r.Context(), string(p.Host), func() error {
				return rt.o.Intake.AdmitRequest(r.Context(), deferrable)
			}) != nil {
				w.Header().Set("Retry-After", strconv.Itoa(minRetryAfter+rand.N(2*minRetryAfter+1)))
				rt.Refuse(w, r, errBusy)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

func isDownload(urlPath string) bool {
	is, _ := path.Match("/v1/galleries/*/images/*/versions/*/disks/*/*", urlPath) // the pattern is valid
	return is
}

// hostBarrierPause is the least time between two read barriers for the lookups of hosts.
const hostBarrierPause = 20 * time.Millisecond

// hostReads lets the lookups of hosts share read barriers. Each concurrent barrier needs a connection to the leader.
type hostReads struct {
	resource.Reads
	barriers admission.Batcher[barrierResult]
}

type barrierResult struct {
	age   time.Duration
	stale bool
	err   error
}

func (h *hostReads) Barrier(ctx context.Context, consistency string) (time.Duration, bool, error) {
	if p, _ := authn.From(ctx); p.Host == "" || consistency != "" {
		return h.Reads.Barrier(ctx, consistency)
	}
	r := h.barriers.Do(hostBarrierPause, func() (r barrierResult) {
		r.age, r.stale, r.err = h.Reads.Barrier(context.Background(), consistency) // it limits its own wait
		return r
	})
	return r.age, r.stale, r.err
}
