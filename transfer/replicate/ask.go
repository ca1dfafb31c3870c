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
	takes taker
	known vouched
	fetch fetchFunc                        // replaces the source's Fetch if not nil
	each  func(ref chunk.Ref, data []byte) // shown each verified chunk, where not nil
	stall time.Duration                    // replaces Options.Stall if not 0
}

// taker knows what is wanted. It is used by many goroutines where the source shows frames to several at once.
type taker interface {
	// wants says whether one of the chunks is.
	wants(refs []chunk.Ref) bool
	// keep calls add for a frame that holds the chunks and is verified, unless all of them came meanwhile. Frames that lie together
	// on the disk have the same lane.
	keep(refs []chunk.Ref, stored int, add func(lane uint64) error) error
}

// ask sends one request and takes its answer in, of at most limit stored bytes. failed is the
// source's fault, err is the target's or that of ctx.
func (r *run) ask(ctx context.Context, s *place, ids []chunk.ID, limit int64, d delivery) (failed, err error) {
	watched, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := cmp.Or(d.stall, r.o.Stall())
	watch := &watch{after: stall, timer: time.AfterFunc(stall, func() { cancel(errStalled) })}
	defer watch.timer.Stop()
	began := r.places.now()
	var came atomic.Int64
	var own atomic.Pointer[error] // of the target
	if d.fetch == nil {
		d.fetch = s.Fetch
	}
	_, failed = d.fetch(watched, ids, func(frames []Arrived) error {
		watch.pause()
		defer watch.resume()
		var stored int64
		for _, f := range frames {
			stored += int64(len(f.Stored))
		}
		all := came.Add(stored)
		if all == stored {
			now := r.places.now()
			s.speed.first(now.Sub(began), now)
		}
		if all > limit {
			return fmt.Errorf("%w: response exceeds %d bytes", ErrLied, limit)
		}
		err := r.accept(watched, s, frames, d)
		if err != nil && !errors.Is(err, ErrLied) {
			own.CompareAndSwap(nil, &err)
		}
		return err
	})
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(context.Cause(watched), errStalled):
		return fmt.Errorf("%w for %s", errStalled, stall), nil
	case own.Load() != nil:
		return failed, *own.Load()
	}
	return failed, nil
}

// watch ends a request to a source that sends nothing for a while. While frames are taken in its time stands still: it is not the source's fault when the
// target is slow.
type watch struct {
	after time.Duration
	timer *time.Timer

	mu     sync.Mutex
	taking int // guarded by mu; calls that take frames in
}

func (w *watch) pause() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.taking++; w.taking == 1 {
		w.timer.Stop()
	}
}

func (w *watch) resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.taking--; w.taking == 0 {
		w.timer.Reset(w.after)
	}
}
