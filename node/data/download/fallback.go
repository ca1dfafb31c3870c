package download

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"loggia/blobstore/compose"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/replicate"
	"loggia/transfer/serve"
)

const (
	// maxFallbacks limits concurrent reads from other replicas. Each holds one decoded frame, at most 4 MiB.
	maxFallbacks = 4
	// fallbackBatch is the number of chunks in one request to another replica.
	fallbackBatch = 4096
	// fallbackStall is how long a source may be silent or busy before the next one is tried.
	fallbackStall = 15 * time.Second
)

// useChunk receives a verified chunk. data is valid until it returns; calls do not overlap.
type useChunk func(id chunk.ID, data []byte) error

// fetchElsewhere reads chunks that this replica cannot supply from other replicas, and returns the chunks that none of
// them has. It also queues a repair of this replica, unless its store is down. In that case, chunks that are not found
// may still be intact in the store, so it returns errNoFallback. Any other error comes from use or ctx.
func (c *replica) fetchElsewhere(ctx context.Context, ids []chunk.ID, use useChunk) ([]chunk.ID, error) {
	r := c.reader
	ctx = compose.WithReadObserver(ctx, nil) // these reads say nothing about this replica's store
	if !c.storeDown {
		r.o.Damage.Add(c.row, c.view, ids)
	}
	select {
	case r.fallbacks <- struct{}{}:
		defer func() { <-r.fallbacks }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	f, err := r.newFallback(ctx, c.disk, ids, use)
	if err != nil {
		return nil, err
	}
	ids, err = f.fetchAll(ctx, r.o.Fallbacks.Holders(r.o.State.View(), c.disk, c.row.Key), ids, fallbackStall)
	if c.storeDown && len(ids) > 0 {
		return nil, errNoFallback
	}
	return ids, err
}

func (r *Reader) newFallback(ctx context.Context, disk *gallery.Disk, ids []chunk.ID, use useChunk) (*fallback, error) {
	key, err := r.o.Repos.DataKey(ctx, disk.Domain)
	f := &fallback{decoder: frame.WithKey(r.o.Serve.Decoder, key), use: use, wanted: make(map[chunk.ID]bool, len(ids))}
	for _, id := range ids {
		f.wanted[id] = true
	}
	return f, err
}

// fetchAll requests from each source in turn the chunks that are still wanted, and returns those that none has.
func (f *fallback) fetchAll(ctx context.Context, sources []replicate.Source, ids []chunk.ID, stall time.Duration) ([]chunk.ID, error) {
	arrived := func(id chunk.ID) bool { return !f.wanted[id] }
	ids = slices.DeleteFunc(slices.Clone(ids), arrived)
	for _, source := range sources {
		for batch := range slices.Chunk(ids, fallbackBatch) {
			if f.fetch(ctx, source, batch, stall) != nil {
				break
			}
		}
		if err := errors.Join(f.useErr, ctx.Err()); err != nil {
			return nil, err
		}
		ids = slices.DeleteFunc(ids, arrived)
	}
	return ids, nil
}

// fallback extracts the wanted chunks from frames. It ignores everything that fails verification.
type fallback struct {
	decoder frame.Decompressor
	use     useChunk

	mu     sync.Mutex
	wanted map[chunk.ID]bool
	plain  []byte
	useErr error
}

func (f *fallback) fetch(ctx context.Context, source replicate.Source, ids []chunk.ID, timeout time.Duration) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stall := time.AfterFunc(timeout, cancel)
	defer stall.Stop()
	for {
		_, err := source.Fetch(ctx, ids, func(frames []replicate.Arrived) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			stall.Stop() // a slow client is not the source's fault
			defer stall.Reset(timeout)
			for _, a := range frames {
				f.extract(a.Stored, a.Refs)
			}
			return f.useErr
		})
		var busy *replicate.Busy
		if !errors.As(err, &busy) {
			return err
		}
		if backoff.Sleep(ctx, busy.After) != nil {
			return err
		}
	}
}

func (f *fallback) extract(stored []byte, refs []chunk.Ref) {
	plain, err := frame.Decode(f.plain[:0], stored, f.decoder)
	if err != nil {
		return
	}
	f.plain = plain
	wanted := make([]bool, len(refs))
	for i, ref := range refs {
		wanted[i] = f.wanted[ref.ID]
	}
	for i, data := range chunk.Verified(plain, refs, wanted) {
		if id := refs[i].ID; data != nil && f.wanted[id] && f.useErr == nil {
			delete(f.wanted, id)
			f.useErr = f.use(id, data)
		}
	}
}

// Frame implements serve.FrameWriter.
func (f *fallback) Frame(refs []chunk.Ref, stored []byte) error {
	f.extract(stored, refs)
	return f.useErr
}

// Missing implements serve.FrameWriter: the chunks stay wanted.
func (f *fallback) Missing([]chunk.ID) error { return nil }

var _ serve.FrameWriter = (*fallback)(nil)
