package backup

import (
	"time"

	"golang.org/x/time/rate"

	"loggia/fsm/state"
	"loggia/internal/digest"
)

// Tenants can make changes as often as they like, so the backups that follow changes have a rate limit.
const (
	changeBurst    = 5
	changeInterval = time.Minute
)

// changes detects what a restore must not undo: every change that a principal makes, and every rewrapped data key.
// Once the old key is retired, no earlier backup can decrypt the encryption set.
type changes struct {
	limiter   *rate.Limiter
	keys      digest.Digest // of the wrapped data keys that were last examined; zero at first, so a start counts as a change
	rewrapped uint64        // the Raft index at which those keys were first seen
	index     uint64        // a backup at or after this Raft index includes every change that poll has reported
}

func newChanges() *changes {
	return &changes{limiter: rate.NewLimiter(rate.Every(changeInterval), changeBurst)}
}

// poll reports whether a backup is due because of a change. A later call reports a change that exceeds the rate limit.
func (c *changes) poll(s State) bool {
	v := s.View()
	if keys := wrappedKeys(v); keys != c.keys {
		c.keys = keys
		c.rewrapped = v.Index()
	}
	last := max(c.rewrapped, s.LastUserChange())
	if last <= c.index || !c.limiter.Allow() {
		return false
	}
	c.index = last
	return true
}

// wrappedKeys returns a digest of all wrapped data keys. Nodes rewrap them in reports, after the user's request.
func wrappedKeys(v *state.View) digest.Digest {
	var all []byte
	for _, set := range v.EncryptionSets("") {
		for _, key := range set.Keys {
			all = append(all, key.Wrapped.Ciphertext...)
		}
	}
	return digest.Of(all)
}
