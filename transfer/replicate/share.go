package replicate

import (
	"context"
	"sync"
	"time"

	"loggia/internal/backoff"
)

// Share announces to peers the pieces that a run's target has received. It is safe for concurrent use, and outlives its
// run.
type Share struct {
	epoch uint64

	mu      sync.Mutex
	log     []SpanPieces  // guarded by mu; entry i was announced as number i+1
	changed chan struct{} // guarded by mu; closed and replaced when log grows
}

// NewShare returns an empty Share for the lease with this epoch.
func NewShare(epoch uint64) *Share { return &Share{epoch: epoch, changed: make(chan struct{})} }

// add announces pieces of a span. It does nothing on a nil Share.
func (s *Share) add(span int64, mask uint32) {
	if s == nil || mask == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.log); n > 0 && s.log[n-1] == (SpanPieces{span, mask}) {
		return
	}
	s.log = append(s.log, SpanPieces{span, mask})
	close(s.changed)
	s.changed = make(chan struct{})
}

// addSpans announces all pieces of consecutive spans.
func (s *Share) addSpans(first, spans int64) {
	if s == nil || spans <= 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for span := first; span < first+spans; span++ {
		s.log = append(s.log, SpanPieces{span, 1<<maxGroups - 1})
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// announceDelay is how long Since waits after a new announcement, so that one response can carry several.
const announceDelay = 50 * time.Millisecond

// Since returns the pieces announced after m. If there are none, it blocks until there are, wait has passed, or ctx ends.
func (s *Share) Since(ctx context.Context, m Mark, wait time.Duration) Have {
	h, changed := s.since(m)
	if len(h.Spans) > 0 || m.Epoch != s.epoch {
		return h
	}
	if pause(ctx, changed, wait) {
		_ = backoff.Sleep(ctx, announceDelay)
	}
	h, _ = s.since(m)
	return h
}

// pause waits up to d for until to close, and reports whether it did. It also returns when ctx ends.
func pause(ctx context.Context, until <-chan struct{}, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-until:
		return true
	case <-t.C:
	case <-ctx.Done():
	}
	return false
}

func (s *Share) since(m Mark) (Have, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	from := uint64(0)
	if m.Epoch == s.epoch {
		from = min(m.Seq, uint64(len(s.log)))
	}
	to := min(from+maxHave, uint64(len(s.log)))
	return Have{Mark: Mark{Epoch: s.epoch, Seq: to}, Spans: fold(s.log[from:to])}, s.changed
}
