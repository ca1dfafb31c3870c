package deltas

import (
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
	// maxIndexes is the number of indexes in memory, complete or not. Each takes at most 13 MiB, and 4 MiB more while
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
	index *delta.Index // guarded by the Engine's lock for key until it is complete

	// Guarded by indexes.mu.
	complete bool
	builders int
	used     time.Time
}

// acquire returns the slot of an index, and evicts another index if necessary.
func (x *indexes) acquire(key digest.Digest) (*heldIndex, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	h := &heldIndex{key: key}
	i := slices.IndexFunc(x.held, func(h *heldIndex) bool { return h.key == key })
	if i >= 0 {
		h = x.held[i]
	} else if len(x.held) == maxIndexes {
		i = slices.IndexFunc(x.held, func(h *heldIndex) bool {
			return h.complete || h.builders == 0 && time.Since(h.used) > abandonedAfter
		})
		if i < 0 {
			return nil, errNoRoom
		}
	}
	if i >= 0 {
		x.held = slices.Delete(x.held, i, i+1)
	}
	h.builders++
	x.held = append(x.held, h)
	return h, nil
}

func (x *indexes) release(h *heldIndex, complete bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	h.builders, h.used, h.complete = h.builders-1, time.Now(), h.complete || complete
}

// indexFor returns the complete index for a span, or nil if it needed more work than fits before the deadline.
func (s *sending) indexFor(ctx context.Context, span int64, deadline time.Time) (complete *delta.Index, err error) {
	if err := s.openManifests(ctx); err != nil {
		return nil, err
	}
	window := s.windows[slices.IndexFunc(s.windows, func(w delta.Window) bool { return span < w.End || w == s.windows[len(s.windows)-1] })]
	key := s.key('i', binary.AppendVarint(nil, window.First))
	indexes := &s.engine.use().indexes
	h, err := indexes.acquire(key)
	if err != nil {
		return nil, err
	}
	defer func() { indexes.release(h, complete != nil) }()
	waiting, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	unlock, err := s.engine.locks.lock(waiting, key)
	if err != nil {
		return nil, ctx.Err()
	}
	defer unlock()
	for h.index == nil || !h.index.Complete() {
		slot, err := s.engine.cpu.Acquire(waiting, s.Admission)
		if err != nil || waiting.Err() != nil {
			if err == nil {
				slot.Release()
			}
			return nil, ctx.Err()
		}
		err = s.step(ctx, h, window)
		slot.Release()
		if err != nil {
			return nil, err
		}
	}
	return h.index, nil
}

// step loads an index from the cache, starts it or extends it.
func (s *sending) step(ctx context.Context, h *heldIndex, window delta.Window) (err error) {
	cache := s.engine.cache
	if h.index != nil {
		err = h.index.Step(ctx, chunkReader{s.engine, s.BaseView})
	} else if b, ok := cache.get(h.key); ok {
		index := new(delta.Index)
		if err = index.UnmarshalBinary(b); err == nil {
			h.index = index
		}
		return err
	} else {
		h.index, err = delta.NewIndex(ctx, s.base, s.disk, window)
	}
	if err != nil || !h.index.Complete() {
		return err
	}
	b, err := h.index.MarshalBinary()
	if err == nil {
		cache.putUsing(b[:0], h.key, b)
	}
	return err
}
