package router

import (
	"context"
	"net/http"
	"path"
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
	// BelowFloor returns an error while the cluster version is too old to be served.
	BelowFloor() error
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

// servedBelowFloor passes what an operator needs while the cluster version waits for a lost member: a backup, and the
// requests of loggia members remove.
func servedBelowFloor(r *http.Request) bool {
	switch r.Method {
	case http.MethodGet:
		return r.URL.Path == "/v1/node-tokens" || r.URL.Path == "/v1/stranded-hosts"
	case http.MethodPost:
		return r.URL.Path == "/v1/backup"
	}
	return r.Method == http.MethodDelete && path.Dir(r.URL.Path) == "/v1/members"
}

// admit returns why the node does not serve a request now, or nil.
func (rt *Router) admit(r *http.Request) error {
	if rt.readableDuringHold(r) {
		return nil
	}
	if err := rt.o.Hold.BelowFloor(); err != nil && !servedBelowFloor(r) {
		return err
	}
	return rt.o.Hold.Admit(r.Context())
}

// unlessHeld refuses the requests of all APIs while the node is on hold, as when it has proof that its state is outdated.
func (rt *Router) unlessHeld(next http.Handler) http.Handler {
	if rt.o.Hold == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch err := rt.admit(r); {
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
