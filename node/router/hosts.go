package router

import (
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"

	"loggia/api/authn"
	"loggia/gallery"
)

// A refused agent returns after 1 to 3 times this many seconds.
const minRetryAfter = 3

// errBusy has status 429, because agents respond to 503 with a new connection to the next node.
var errBusy = &gallery.Error{Kind: gallery.ErrLimit, Message: "the node has too many requests of hosts; try again later"}

// admitHosts paces the requests of hosts, except downloads, which have their own queue. It refuses only polls: an agent
// would report a refused lookup as its own failure. A host has one request in the queue at a time, so it cannot fill it.
func (rt *Router) admitHosts(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p, _ := authn.From(r.Context()); p.Host != "" && !strings.Contains(r.URL.Path, "/disks/") {
			if rt.queuedHosts.With(r.Context(), string(p.Host), func() error {
				return rt.o.Intake.AdmitRequest(r.Context(), r.Method == http.MethodPost)
			}) != nil {
				w.Header().Set("Retry-After", strconv.Itoa(minRetryAfter+rand.N(2*minRetryAfter+1)))
				rt.Refuse(w, r, errBusy)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}
