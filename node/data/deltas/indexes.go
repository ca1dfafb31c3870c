package deltas

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"loggia/internal/digest"
	"loggia/transfer/delta"
)

const (
	// maxIndexes is the number of indexes in memory, complete or not. Each takes at most 14 MiB, and 4 MiB more while
	// it is built. Complete ones are also in the cache.
	maxIndexes = 2
	// maxPairs is the number of pairs of disks whose windows are remembered.
	maxPairs = 64
	// abandonedAfter is the idle time after which an incomplete index gives way to another.
	abandonedAfter = 5 * time.Second
)

// errNoRoom means that all slots in memory hold indexes that are being built.
var errNoRoom = errors.New("the node is indexing other bases")

// indexes holds the indexes that are in memory. An index is built by the requests that need it, one step at a time, so
// the work stops when nobody waits for it and resumes with the next request.
type indexes struct {
	copying sync.Mutex // held while an index moves to or from the cache, which takes twice its size

	mu      sync.Mutex
	held    []*heldIndex                     // least recently used first
	windows map[digest.Digest][]delta.Window // by pair
}

func (x *indexes) windowsOf(pair digest.Digest) []delta.Window {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.windows[pair]
}

func (x *indexes) setWindows(pair digest.Digest, windows []delta.Window) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.windows == nil || len(x.windows) == maxPairs {
		x.windows = map[digest.Digest][]delta.Window{}
	}
	x.windows[pair] = windows
}

type heldIndex struct {
	key   digest.Digest
	index *delta.Index // being built; guarded by the Engine's lock for key
	clock searchClock  // guarded like index

	// Guarded by indexes.mu.
	complete *delta.Index
	builders int
	used     time.Time
}

// acquire returns the slot of an index, and the index if it is complete. It evicts another index if necessary.
func (x *indexes) acquire(key digest.Digest) (*heldIndex, *delta.Index, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	h := &heldIndex{key: key}
	i := slices.IndexFunc(x.held, func(h *heldIndex) bool { return h.key == key })
	if i >= 0 {
		h = x.held[i]
	} else if len(x.held) == maxIndexes {
		i = slices.IndexFunc(x.held, func(h *heldIndex) bool {
			return h.complete != nil || h.builders == 0 && time.Since(h.used) > abandonedAfter
		})
		if i < 0 {
			return nil, nil, errNoRoom
		}
	}
	if i >= 0 {
		x.held = slices.Delete(x.held, i, i+1)
	}
	h.builders++
	x.held = append(x.held, h)
	return h, h.complete, nil
}

func (x *indexes) release(h *heldIndex, complete *delta.Index) {
	x.mu.Lock()
	defer x.mu.Unlock()
	h.builders = h.builders - 1
	h.used = time.Now()
	h.complete = cmp.Or(h.complete, complete)
}

// windowOf returns the window of a span and the key of its index. The manifests must be open.
func (s *sending) windowOf(span int64) (delta.Window, digest.Digest) {
	window := s.windows[slices.IndexFunc(s.windows, func(w delta.Window) bool { return span < w.End || w == s.windows[len(s.windows)-1] })]
	return window, s.key('i', binary.AppendVarint(nil, window.First))
}

// loadIndex returns the complete index for a span from memory or from the cache, or nil if it is in neither. The caller
// must hold a worker's slot. Otherwise each waiting response could keep an evicted index in memory.
func (s *sending) loadIndex(span int64) (complete *delta.Index, err error) {
	_, key := s.windowOf(span)
	indexes := &s.engine.use().indexes
	indexes.copying.Lock()
	defer indexes.copying.Unlock()
	h, complete, err := indexes.acquire(key)
	if err != nil {
		return nil, err
	}
	defer func() { indexes.release(h, complete) }()
	if complete != nil {
		return complete, nil
	}
	b, ok := s.engine.cache.get(key)
	if !ok {
		return nil, nil
	}
	complete = new(delta.Index)
	if err := complete.UnmarshalBinary(b); err != nil {
		return nil, err
	}
	return complete, nil
}

// buildIndex works on the index for a span until the deadline, and reports whether it is ready for loadIndex.
func (s *sending) buildIndex(ctx context.Context, span int64, deadline time.Time) (ready bool, err error) {
	if err := s.openManifests(ctx); err != nil {
		return false, err
	}
	window, key := s.windowOf(span)
	if s.engine.cache.has(key) {
		return true, nil
	}

	indexes := &s.engine.use().indexes
	h, complete, err := indexes.acquire(key)
	if err != nil {
		return false, err
	}
	defer func() { indexes.release(h, complete) }()
	if complete != nil {
		return true, nil
	}

	waiting, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	unlock, err := s.engine.locks.lock(waiting, key)
	if err != nil {
		return false, ctx.Err()
	}
	defer unlock()

	for h.index == nil || !h.index.Complete() {
		slot, err := s.engine.cpu.Acquire(waiting, s.Admission)
		if err != nil || waiting.Err() != nil {
			if err == nil {
				slot.Release()
			}
			return false, ctx.Err()
		}
		err = s.step(ctx, h, window)
		slot.Release()
		if err != nil {
			return false, err
		}
	}

	complete = h.index
	return true, nil
}

// step starts an index or extends it.
func (s *sending) step(ctx context.Context, h *heldIndex, window delta.Window) (err error) {
	if h.index != nil {
		err = h.clock.step(ctx, h.index, chunkReader{s.engine, s.BaseView}, s.engine.o.Mode)
	} else {
		h.index, err = s.newIndex(ctx, window, s.BaseView.ReadPath().Latency())
	}
	if err != nil || !h.index.Complete() {
		return err
	}
	indexes := &s.engine.use().indexes
	indexes.copying.Lock()
	defer indexes.copying.Unlock()
	b, err := h.index.MarshalBinary()
	if err == nil {
		s.engine.cache.putUsing(b[:0], h.key, b)
	}
	return err
}
