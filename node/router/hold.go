package router

import (
	"context"
	"net/http"
	"slices"
	"time"

	"loggia/api/azure"
	"loggia/api/sts"
)

// Hold decides whether the node may act on its state.
type Hold interface {
	Admit(context.Context) error
	// HeldBySplit reports whether the node is on hold until an operator ends one of two clusters.
	HeldBySplit() bool
}

// diagnosticPaths can be read during a hold, so that an operator can find its cause.
var diagnosticPaths = []string{
	"/livez", "/readyz", "/pullz", "/metrics", "/v1/status", "/v1/members", "/v1/region-links", "/v1/raft/peers",
}

// readableDuringHold also passes the activity log of a split cluster, from which the operator decides which side to keep.
// An outdated node withholds that log, because it may not know that a token was revoked.
func (rt *Router) readableDuringHold(r *http.Request) bool {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	return slices.Contains(diagnosticPaths, r.URL.Path) || r.URL.Path == "/v1/activity" && rt.o.Hold.HeldBySplit()
}

// unlessHeld refuses the requests of all APIs while the node is on hold, as when it has proof that its state is outdated.
func (rt *Router) unlessHeld(next http.Handler) http.Handler {
	if rt.o.Hold == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var err error
		if !rt.readableDuringHold(r) {
			err = rt.o.Hold.Admit(r.Context())
		}
		switch {
		case err == nil:
			next.ServeHTTP(w, r)
		case sts.Owns(r.URL.Path):
			sts.Refuse(rt.o.Log, time.Now(), w, r, err)
		case azure.Owns(r.URL.EscapedPath()):
			azure.Refuse(rt.o.Log, w, r, err)
		default:
			rt.Refuse(w, r, err)
		}
	})
}
