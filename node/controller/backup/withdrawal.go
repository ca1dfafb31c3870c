package backup

import (
	"path"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
)

// Each withdrawal triggers an extra backup. Tenants can withdraw access as often as they like, so these backups have a
// rate limit.
const (
	withdrawalBurst    = 5
	withdrawalInterval = time.Minute
)

// withdrawals follows the activity log to detect withdrawals: changes that a restore must not undo, such as a
// revocation or the removal of a role. A key rotation counts as one too, because once the old key is retired, no
// earlier backup can decrypt the encryption set.
type withdrawals struct {
	limiter *rate.Limiter
	seen    uint64        // sequence number of the last event that was examined
	keys    digest.Digest // of the wrapped data keys that were last examined
	pending bool
	index   uint64 // a backup at or after this Raft index includes every withdrawal that poll has reported
}

// newWithdrawals starts with a pending withdrawal, because one may have happened while the node was stopped.
func newWithdrawals() *withdrawals {
	return &withdrawals{limiter: rate.NewLimiter(rate.Every(withdrawalInterval), withdrawalBurst), pending: true}
}

// poll reports whether a backup is due because of a withdrawal. A withdrawal that exceeds the rate limit stays pending,
// and a later call reports it.
func (w *withdrawals) poll(v *state.View) bool {
	if head := v.ActivityHead().Sequence; head != w.seen {
		for _, event := range v.RecentEvents() {
			if event.Sequence == w.seen+1 {
				w.seen, w.pending = event.Sequence, w.pending || mayWithdraw(event)
			}
		}
		w.seen, w.pending = head, w.pending || w.seen != head // an event that was archived unseen may be a withdrawal
	}
	if keys := wrappedKeys(v); keys != w.keys {
		w.keys = keys
		w.pending = true
	}
	if !w.pending || !w.limiter.Allow() {
		return false
	}
	w.pending, w.index = false, v.Index()
	return true
}

// mayWithdraw reports whether an event can have taken a version or a right away from someone.
func mayWithdraw(e *gallery.Event) bool {
	if e.Category != gallery.CategoryAdministrative || e.Status == gallery.EventFailed {
		return false
	}
	parent, verb := path.Split(strings.TrimSuffix(e.Operation, "/action"))
	switch verb {
	case "delete", "purge", "revoke", "revokeDownloadUrl", "endGetAccess", "quarantine", "share", "rotate", "restrict",
		"deny", "removeSecret", "setMembership":
		return true
	case "write": // only for the resource types whose update can reduce access
		switch path.Base(parent) {
		case "principals", "federatedCredentials", "issuers", "roleDefinitions", "roleAssignments", "locks",
			"galleries", "channels", "disks", "snapshots":
			return true
		}
	}
	return false
}

// wrappedKeys returns a digest of all wrapped data keys. Nodes rewrap them without an event in the activity log.
func wrappedKeys(v *state.View) digest.Digest {
	var all []byte
	for _, set := range v.EncryptionSets("") {
		for _, key := range set.Keys {
			all = append(all, key.Wrapped.Ciphertext...)
		}
	}
	return digest.Of(all)
}
