package download

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"loggia/api/peer"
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

// newRepair returns a fallback that bypasses the read cache.
func (r *Reader) newRepair(ctx context.Context, disk *gallery.Disk, ids []chunk.ID, use useChunk) (*fallback, error) {
	key, err := r.o.Repos.DataKey(ctx, disk.Domain)
	f := newFallback(frame.WithKey(r.o.Serve.Decoder, key), ids)
	f.use = use
	return f, err
}

func newFallback(decoder frame.Decompressor, ids []chunk.ID) *fallback {
	f := &fallback{decoder: decoder, wanted: make(map[chunk.ID]bool, len(ids))}
	for _, id := range ids {
		f.wanted[id] = true
	}
	return f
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
	// keep, if set, replaces use. It receives frames whose chunks are all verified, and must not retain its arguments.
	keep func(stored []byte, refs []chunk.Ref) error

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
	ctx = peer.WithArrivals(ctx, func(int) { // on a slow link, one frame can take longer than the timeout
		f.mu.Lock()
		defer f.mu.Unlock()
		stall.Reset(timeout)
	})
	for {
		_, err := source.Fetch(ctx, ids, func(frames []replicate.Arrived) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			stall.Stop() // a slow receiver is not the source's fault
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
	if f.keep != nil {
		f.keepVerified(stored, refs)
		return
	}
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

// keepVerified passes on the frame that was decoded last. If a part of it is corrupt, each intact chunk gets its own frame.
func (f *fallback) keepVerified(stored []byte, refs []chunk.Ref) {
	keep := func(stored []byte, refs []chunk.Ref) {
		if f.useErr != nil || !slices.ContainsFunc(refs, func(ref chunk.Ref) bool { return f.wanted[ref.ID] }) {
			return
		}
		f.useErr = f.keep(stored, refs)
		for _, ref := range refs {
			delete(f.wanted, ref.ID)
		}
	}
	chunks := chunk.Verified(f.plain, refs, nil)
	intact := 0
	for _, data := range chunks {
		intact += len(data)
	}
	if intact == len(f.plain) && !slices.ContainsFunc(chunks, func(data []byte) bool { return data == nil }) {
		keep(stored, refs)
		return
	}
	for i, data := range chunks {
		if single, _, err := frame.Encode(nil, data, nil); data != nil && err == nil {
			keep(single, refs[i:i+1])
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
