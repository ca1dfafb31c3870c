package replicate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"loggia/transfer/chunk"
	"loggia/transfer/pack"
)

// defaultStall is how long a source may send nothing.
const defaultStall = time.Minute

var errStalled = errors.New("source stalled")

// delivery is what is done with the frames of one answer.
type delivery struct {
	kind  pack.Kind
	sink  frameSink
	known trustedFrames
	fetch fetchFunc                        // replaces the source's Fetch if not nil
	each  func(ref chunk.Ref, data []byte) // shown each verified chunk, where not nil
	stall time.Duration                    // replaces Options.Stall if not 0
}

// frameSink knows what is wanted. It is used by many goroutines where the source shows frames to several at once.
type frameSink interface {
	// wants says whether one of the chunks is.
	wants(refs []chunk.Ref) bool
	// keep calls add for a frame that holds the chunks and is verified, unless all of them came meanwhile. Frames that lie together
	// on the disk have the same lane.
	keep(refs []chunk.Ref, stored int, add func(lane uint64) error) error
}

// fetchFrom sends one request and takes its answer in, of at most limit stored bytes. failed is the
// source's fault, err is the target's or that of ctx.
func (r *run) fetchFrom(ctx context.Context, s *sourceState, ids []chunk.ID, limit int64, d delivery) (failed, err error) {
	watched, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := cmp.Or(d.stall, r.o.Stall())
	stallTimer := &stallTimer{after: stall, timer: time.AfterFunc(stall, func() { cancel(errStalled) })}
	defer stallTimer.timer.Stop()
	began := r.sourceSet.now()
	var received atomic.Int64
	var targetErr atomic.Pointer[error] // of the target
	if d.fetch == nil {
		d.fetch = s.Fetch
	}
	_, failed = d.fetch(watched, ids, func(frames []Arrived) error {
		stallTimer.pause()
		defer stallTimer.resume()
		var stored int64
		for _, f := range frames {
			stored += int64(len(f.Stored))
		}
		all := received.Add(stored)
		if all == stored {
			now := r.sourceSet.now()
			s.speed.first(now.Sub(began), now)
		}
		if all > limit {
			return fmt.Errorf("%w: response exceeds %d bytes", ErrCorrupt, limit)
		}
		err := r.accept(watched, s, frames, d)
		if err != nil && !errors.Is(err, ErrCorrupt) {
			targetErr.CompareAndSwap(nil, &err)
		}
		return err
	})
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(context.Cause(watched), errStalled):
		return fmt.Errorf("%w for %s", errStalled, stall), nil
	case targetErr.Load() != nil:
		return failed, *targetErr.Load()
	}
	return failed, nil
}

// stallTimer ends a request to a source that sends nothing for a while. While frames are taken in its time stands still: it is not the source's fault when the
// target is slow.
type stallTimer struct {
	after time.Duration
	timer *time.Timer

	mu        sync.Mutex
	accepting int // guarded by mu; calls that take frames in
}

func (w *stallTimer) pause() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.accepting++; w.accepting == 1 {
		w.timer.Stop()
	}
}

func (w *stallTimer) resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.accepting--; w.accepting == 0 {
		w.timer.Reset(w.after)
	}
}
