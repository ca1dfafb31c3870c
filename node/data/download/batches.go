package download

import (
	"context"
	"errors"
	"math"
	"slices"

	"loggia/internal/admission"
	"loggia/internal/digest"
	"loggia/internal/inflight"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/serve"
)

const (
	// batchBytes is the stored size of one batch. A busy node splits each request into batches, and serves the batches
	// of different requests round-robin.
	batchBytes = 1 << 20
	// uncontendedRequests is how many requests one pull from a nearby store sends in parallel. While the node serves no
	// more than this, it does not split requests.
	uncontendedRequests = inflight.Usual
	// streamingBatches is the most batches that are read together through the frame cache, if the disk is larger than
	// the cache. A larger read bypasses the cache, which saves a hash and a copy of every byte. It is also how many
	// batches a busy node reads together from a distant store.
	streamingBatches = 4
	// wideMemory is the spare memory that must be free for a wide request (see share), in bytes. It covers several
	// reads.
	wideMemory = 32 << 20
)

// sendFrames writes frames with the wanted chunks, and the ids of those that no replica can supply.
func (s *replicaSet) sendFrames(ctx context.Context, want []chunk.ID, o serve.Options, w serve.FrameWriter) error {
	if len(want) == 0 {
		return nil
	}
	r := s.reader
	r.requests.Add(1)
	defer r.requests.Add(-1)
	var batches [][]chunk.ID
	var store *inflight.Link
	err := s.withReplica(ctx, demand{}, func(_ context.Context, local *replica) (err error) {
		if local.view != nil {
			store = local.view.ReadLink()
		}
		batches, err = local.split(want)
		return err
	})
	for err == nil && len(batches) > 0 {
		n, wide := r.share(s.hints.Window, store)
		n = min(n, len(batches))
		cached := r.cache.limit > 0 && (n <= streamingBatches || s.disk.Stored <= r.cache.limit)
		err = s.sendBatch(ctx, wide, slices.Concat(batches[:n]...), cached, o, w)
		batches = batches[n:]
	}
	return err
}

// share returns how many batches of a request the node reads together. window is the number of parallel requests that
// the client has announced.
//
// wide is set if that one client can account for all the requests that the node is serving, and spare memory is free. A
// wide request takes no slot and uses that memory, so that it delays no block read.
func (r *Reader) share(window int, store *inflight.Link) (batches int, wide bool) {
	requests := int(r.requests.Load())
	switch {
	case requests <= uncontendedRequests:
		return math.MaxInt, false
	case requests <= min(window, inflight.Max) && r.o.Serve.Pool.HasSpare(wideMemory):
		return math.MaxInt, true
	case store.Distant(): // each read costs a round trip
		return streamingBatches, false
	}
	return 1, false
}

// split divides chunks into batches. The chunks of one frame stay together.
func (c *replica) split(want []chunk.ID) ([][]chunk.ID, error) {
	if c.view == nil {
		return [][]chunk.ID{want}, nil
	}
	frames := make([]digest.Digest, len(want))
	sizes := make([]int, len(want))
	err := c.view.LookupAll(want, func(i int, loc index.Location) error {
		frames[i] = loc.FrameID
		sizes[i] = int(loc.FrameStored)
		return nil
	})
	var batches [][]chunk.ID
	batchOf := map[digest.Digest]int{}
	size := 0
	for i, id := range want {
		n, ok := batchOf[frames[i]]
		if !ok {
			size += sizes[i]
			if size > batchBytes || batches == nil {
				batches = append(batches, nil)
				size = sizes[i]
			}
			n = len(batches) - 1
			batchOf[frames[i]] = n
		}
		batches[n] = append(batches[n], id)
	}
	return batches, err
}

// sendBatch sends the wanted chunks. Unless the request is wide, it first waits for a slot. It picks a replica only
// afterwards, so that the choice reflects the current load. If too many slots are held for clients that have stopped
// responding, it continues without a slot. The buffer pool still limits its memory in that case.
func (s *replicaSet) sendBatch(ctx context.Context, wide bool, want []chunk.ID, cached bool,
	o serve.Options, w serve.FrameWriter) error {
	if wide {
		ctx = buffer.WithExtra(ctx)
	} else {
		request := admission.RequestFor(ctx, 1)
		request.Bypass = func() bool { return true }
		slot, err := s.reader.batchSlots.Acquire(ctx, request)
		if err == nil {
			defer slot.Release()
		} else if !errors.Is(err, admission.ErrBypassed) {
			return err
		}
	}

	out := &recordingWriter{next: w}
	return s.withReplica(ctx, demand{chunks: len(want)}, func(ctx context.Context, local *replica) error {
		return local.sendFrames(ctx, out.unsent(want), cached, o, out)
	})
}

// writeError is a failure of the receiver, which no other replica can fix.
type writeError struct{ error }

func (e writeError) Unwrap() error { return e.error }

// recordingWriter remembers what was sent, so that a failover continues with the rest.
type recordingWriter struct {
	next serve.FrameWriter
	sent []chunk.Ref
}

// Frame implements serve.FrameWriter.
func (w *recordingWriter) Frame(refs []chunk.Ref, stored []byte) error {
	if err := w.next.Frame(refs, stored); err != nil {
		return writeError{err}
	}
	w.sent = append(w.sent, refs...)
	return nil
}

// Missing implements serve.FrameWriter.
func (w *recordingWriter) Missing(ids []chunk.ID) error {
	if err := w.next.Missing(ids); err != nil {
		return writeError{err}
	}
	return nil
}

func (w *recordingWriter) unsent(want []chunk.ID) []chunk.ID {
	sent := make(map[chunk.ID]bool, len(w.sent))
	for _, ref := range w.sent {
		sent[ref.ID] = true
	}
	return slices.DeleteFunc(slices.Clone(want), func(id chunk.ID) bool { return sent[id] })
}
