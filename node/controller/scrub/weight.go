package scrub

import (
	"sync"
	"time"

	"loggia/gallery"
)

// busyWeight slows scheduled scrubs to 1/8 of their rate while the region is replicating or publishing.
const busyWeight = 8

// weighEvery is how often the weigher checks for transfers.
const weighEvery = time.Second

// weigher computes the rate-limit weight of scheduled scrubs. It is safe for concurrent use.
type weigher struct {
	o Options

	mu   sync.Mutex
	at   time.Time
	last int64
}

func (w *weigher) weight() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := w.o.Clock.Now(); w.last == 0 || now.Sub(w.at) >= weighEvery {
		w.at, w.last = now, 1
		if w.transfers(now) {
			w.last = busyWeight
		}
	}
	return w.last
}

// transfers reports whether any node of the region is writing to its stores.
func (w *weigher) transfers(now time.Time) bool {
	v := w.o.State.View()
	for _, r := range v.ClaimedReplicas() {
		if r.Key.Region == w.o.Region {
			return true
		}
	}
	for _, u := range v.Uploads() {
		if u.Region == w.o.Region && u.State == gallery.UploadOpen && now.Before(u.Claim.Deadline) {
			return true
		}
	}
	return false
}
