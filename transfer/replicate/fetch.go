package replicate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"loggia/internal/backoff"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/pack"
)

// defaultStall is how long a source may send nothing before its request fails.
const defaultStall = time.Minute

// minSilence is how long a canceled request must have waited to mark its source as silent. It then ranks last.
const minSilence = time.Second

var (
	errStalled = errors.New("source stalled")
	errOutrun  = fmt.Errorf("%w while another one responded", errStalled)
)

// delivery describes how to process the frames of one response.
type delivery struct {
	kind  pack.Kind
	sink  frameSink
	known trustedFrames
	fetch fetchFunc                        // replaces the source's Fetch if not nil
	each  func(ref chunk.Ref, data []byte) // called with each verified chunk, if not nil
	stall time.Duration                    // replaces Options.Stall if not 0
	rival Source                           // if not nil, a silent request fails early once this source has responded
	extra bool                             // the request is beyond inflight.SharedMax, and may use spare memory
}

// frameSink receives verified frames. It must be safe for concurrent use if the source delivers frames concurrently.
type frameSink interface {
	// wants reports whether any of the chunks is still needed.
	wants(refs []chunk.Ref) bool
	// keep calls add for a verified frame, unless all its chunks have arrived in the meantime. Frames that are adjacent
	// on the disk get the same lane.
	keep(refs []chunk.Ref, stored int, add func(lane uint64) error) error
}

// fetchFrom sends one request to s, and verifies and stores a response of at most limit stored bytes. failed is an
// error of the source, which another attempt may avoid. err is an error of the target or of ctx.
func (r *run) fetchFrom(ctx context.Context, s *sourceState, ids []chunk.ID, limit int64, d delivery) (failed, err error) {
	watched, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := cmp.Or(d.stall, r.o.Stall())
	stallTimer := &stallTimer{after: stall, timer: time.AfterFunc(stall, func() { cancel(errStalled) })}
	defer stallTimer.timer.Stop()

	began := r.sourceSet.now()
	var received atomic.Int64
	var targetErr atomic.Pointer[error]
	if d.fetch == nil {
		d.fetch = s.Fetch
	}
	measured := s.speed.link.Begin()
	defer measured.End()
	receiving := watched
	if d.extra {
		receiving = buffer.WithExtra(watched)
	}
	if d.rival != nil {
		var probe sync.WaitGroup
		defer func() { cancel(nil); probe.Wait() }()
		probe.Go(func() {
			early := stall / earlyStallDivisor
			silent := func() bool { return received.Load() == 0 }
			if backoff.Sleep(watched, early) == nil && silent() && responds(watched, d.rival, ids[0], early) && silent() {
				cancel(errOutrun)
			}
		})
	}

	_, failed = d.fetch(receiving, ids, func(frames []Arrived) error {
		stallTimer.pause()
		defer stallTimer.resume()

		var stored int64
		for _, f := range frames {
			stored += int64(len(f.Stored))
		}
		all := received.Add(stored)
		if all == stored {
			s.speed.recordFirstFrame(d.kind, r.sourceSet.now().Sub(began), int(stored))
		}
		measured.Add(int(stored))
		if d.kind == pack.Data {
			s.load.add(stored, began, r.sourceSet.now())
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

	if watched.Err() != nil && received.Load() == 0 && r.sourceSet.now().Sub(began) >= minSilence {
		s.speed.silent.Store(true)
	}
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(context.Cause(watched), errStalled):
		measured.TimedOut()
		return fmt.Errorf("%w for %s", errStalled, stall), nil
	case errors.Is(context.Cause(watched), errOutrun):
		measured.TimedOut()
		return errOutrun, nil
	case targetErr.Load() != nil:
		return failed, *targetErr.Load()
	case errors.As(failed, new(*Busy)):
		measured.Overloaded()
	}
	return failed, nil
}

// responds reports whether s sends a frame for a chunk within the timeout. It discards the frame.
func responds(ctx context.Context, s Source, id chunk.ID, timeout time.Duration) (sent bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, _ = s.Fetch(ctx, []chunk.ID{id}, func([]Arrived) error {
		sent = true
		return nil
	})
	return sent
}

// stallTimer cancels a request whose source sends nothing for too long. It is paused while the target stores frames, so
// that a slow target does not count against the source.
type stallTimer struct {
	after time.Duration
	timer *time.Timer

	mu        sync.Mutex
	accepting int // guarded by mu; calls that are storing frames
}

func (w *stallTimer) pause() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.accepting++
	if w.accepting == 1 {
		w.timer.Stop()
	}
}

func (w *stallTimer) resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.accepting--
	if w.accepting == 0 {
		w.timer.Reset(w.after)
	}
}
