package machine

import (
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/internal/digest"
)

// HashInterval is the number of entries between two hashes that nodes compare (M3).
const HashInterval = 1000

// keptHashes is how many of those hashes are kept. A node that lags further behind has none to compare.
const keptHashes = 64

// recentHashes is the number of most recent commands whose hashes are also kept, so that an idle cluster detects
// divergence without waiting for the next multiple of HashInterval.
const recentHashes = 1024

type hashPoint struct {
	index uint64
	hash  digest.Digest
	time  time.Time // of the state; only recent points have it
}

func pointOf(v *state.View) hashPoint { return hashPoint{v.Index(), v.Hash(), v.Meta().Time} }

// hashes keeps the state hashes at multiples of HashInterval and after recent commands. Raft entries that are not
// commands never reach the machine, so the hash at an index is the one after the last command at or before it.
type hashes struct {
	ring [keptHashes]hashPoint
	next int

	recent []hashPoint // by index
}

// record records the hash after an entry, and at the last multiple of HashInterval that the entry reached or skipped.
func (h *hashes) record(before, after *state.View) {
	h.recent = append(h.recent[max(0, len(h.recent)+1-recentHashes):], pointOf(after))
	if last := (after.Index() - 1) / HashInterval * HashInterval; last > before.Index() {
		h.put(last, before.Hash())
	}
	if after.Index()%HashInterval == 0 {
		h.put(after.Index(), after.Hash())
	}
}

func (h *hashes) put(index uint64, hash digest.Digest) {
	h.ring[h.next] = hashPoint{index: index, hash: hash}
	h.next = (h.next + 1) % keptHashes
}

func (h *hashes) at(index uint64) (digest.Digest, bool) {
	for _, p := range h.ring {
		if p.index == index && index != 0 {
			return p.hash, true
		}
	}
	p, ok := h.recentAt(index)
	return p.hash, ok
}

func (h *hashes) recentAt(index uint64) (hashPoint, bool) {
	after := slices.IndexFunc(h.recent, func(p hashPoint) bool { return p.index >= index })
	switch {
	case after >= 0 && h.recent[after].index == index:
		return h.recent[after], true
	case after > 0:
		return h.recent[after-1], true
	}
	return hashPoint{}, false
}

func (h *hashes) latest() (uint64, digest.Digest, bool) {
	p := h.ring[(h.next+keptHashes-1)%keptHashes]
	return p.index, p.hash, p.index != 0
}
