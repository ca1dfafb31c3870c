package download

import (
	"cmp"
	"context"
	"math"
	"slices"

	"loggia/internal/admission"
	"loggia/internal/digest"
	"loggia/internal/inflight"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/replicate"
	"loggia/transfer/serve"
)

const (
	// batchBytes is the stored size of one batch, unless it has one larger frame. A busy node splits each request into
	// batches, and serves those of different requests round-robin. A request may always hold one batch.
	batchBytes = 512 << 10
	// batchChunks is the length of a batch if no index tells the sizes.
	batchChunks = batchBytes / usualChunk
	// usualBatches is how many batches a busy node reads together while memory is free.
	usualBatches = 3
	// slotBytes is how much of the pool for reads stands for one concurrent read from a store.
	slotBytes = 1 << 20
	// uncontendedRequests is how many requests one pull from a nearby store sends in parallel. While the node serves no
	// more than this, it does not split requests.
	uncontendedRequests = inflight.Usual
	// streamingBatches is the most batches that are read together through the frame cache, if the disk is larger than
	// the cache. A larger read bypasses the cache, which saves a hash and a copy of every byte. It is also how many
	// batches a busy node reads together from a distant store.
	streamingBatches = 8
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
	tenant := admission.RequestFor(ctx, 1).Owner.Tenant
	r.tenantRequests.Add(tenant, 1)
	defer r.tenantRequests.Add(tenant, -1)
	r.diskRequests.Add(string(s.disk.ID), 1)
	defer r.diskRequests.Add(string(s.disk.ID), -1)

	var batches [][]chunk.ID
	var store *inflight.Path
	var remote bool
	err := s.withReplica(ctx, demand{}, func(_ context.Context, local *replica) (err error) {
		remote = local.view == nil
		if !remote {
			store = local.view.ReadPath()
		}
		batches, err = local.split(want)
		return err
	})
	share := func() (int, bool) {
		own := max(r.tenantRequests.Of(tenant), r.diskRequests.Of(string(s.disk.ID)))
		return r.share(int(own), s.hints.Window, store)
	}
	crowded := func() bool {
		n, _ := share()
		return n != allBatches
	}
	for err == nil && len(batches) > 0 {
		switch n, wide := share(); {
		case wide:
			batches, err = s.stream(buffer.WithExtra(ctx), batches, crowded, o, w)
		case n == allBatches:
			batches, err = s.stream(ctx, batches, crowded, o, w)
		case remote && r.remote.mostPrefetch > 0: // on a slow link, the client would time out while more are collected
			batches, err = s.sendHeld(ctx, batches, 1, o, w)
		default:
			batches, err = s.sendHeld(ctx, batches, n, o, w)
		}
	}
	return err
}

// ServesCrowd reports whether the node serves more requests than one client sends.
func (r *Reader) ServesCrowd() bool { return r.requests.Load() > inflight.Max }

// allBatches means that a request streams from the store to its client, and holds buffers of the pool meanwhile.
const allBatches = math.MaxInt

// share returns how many batches of a request the node reads together. own is the number of requests of the same tenant
// or for the same disk, whichever is higher. window is the number of parallel requests that the client has announced.
//
// wide is set if that one client can account for all the requests that the node is serving, and spare memory is free. A
// wide request uses that memory, so that it delays no block read.
func (r *Reader) share(own, window int, store *inflight.Path) (batches int, wide bool) {
	requests := int(r.requests.Load())
	pool := r.o.Serve.Pool
	switch {
	case requests <= uncontendedRequests:
		return allBatches, false
	case requests <= min(window, inflight.Max) && pool.HasSpare(wideMemory):
		return allBatches, true
	case own <= uncontendedRequests && pool.Lent() < pool.Budget()/4*3: // the crowd is another tenant's
		return allBatches, false
	case own <= uncontendedRequests, store.Distant(): // each read costs a round trip
		return streamingBatches, false
	}
	return usualBatches, false
}

// cached reports whether a read of so many batches goes through the cache.
func (s *replicaSet) cached(batches int) bool {
	cache := s.reader.cache
	return cache.disk != nil || cache.limit > 0 && (batches <= streamingBatches || s.disk.Stored <= cache.limit)
}

// split divides chunks into batches. The chunks of one frame stay together.
func (c *replica) split(want []chunk.ID) ([][]chunk.ID, error) {
	if c.view == nil {
		return slices.Collect(slices.Chunk(want, batchChunks)), nil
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
		if sizes[i] == 0 { // not in the index
			sizes[i], ok = usualChunk, false
		}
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

// sendHeld reads up to n batches into memory, sends them, and returns the others. While it waits for the client, it holds
// nothing that another request waits for. It picks a replica only once it has a slot, so that the choice reflects the
// current load.
func (s *replicaSet) sendHeld(ctx context.Context, batches [][]chunk.ID, n int, o serve.Options, w serve.FrameWriter,
) (rest [][]chunk.ID, err error) {
	r := s.reader
	request := admission.RequestFor(ctx, 1)
	slot, err := r.batchSlots.Acquire(ctx, request)
	if err != nil {
		return nil, err
	}
	tenant := request.Owner.Tenant
	granted := r.heldBatches.AddWithin(tenant, int64(min(n, len(batches))), r.o.Limits.ReadAhead/batchBytes/r.tenantRequests.Owners())
	defer r.heldBatches.Add(tenant, -granted)

	rest = batches[granted:]
	held := &heldFrames{}
	q := frameRead{want: slices.Concat(batches[:granted]...), cached: s.cached(int(granted)), held: held}
	q.ahead = func() []chunk.ID { return slices.Concat(rest[:min(len(rest), maxPrefetch/batchChunks)]...) }
	err = s.readBatch(ctx, q, slot, o, held)
	slot.Release()
	if len(rest) > 0 && len(held.frames) > 0 { // frames from another region do not end where batches do
		rest[0] = held.without(rest[0])
	}
	return rest, cmp.Or(held.sendTo(w), err)
}

// readBatch writes frames from the best replica, and continues with another one if that fails. slot may be nil.
func (s *replicaSet) readBatch(ctx context.Context, q frameRead, slot *admission.Slot, o serve.Options, w serve.FrameWriter) error {
	if len(q.want) == 0 {
		return nil
	}
	out := &recordingWriter{next: w}
	return s.withReplica(ctx, demand{chunks: len(q.want)}, func(ctx context.Context, local *replica) error {
		if local.view == nil && slot != nil {
			slot.Release() // a wait for another region must not delay reads from this one
		}
		q.want = out.unsent(q.want)
		return local.sendFrames(ctx, q, o, out)
	})
}

// heldFrames is a serve.FrameWriter that keeps a part of a response in memory.
type heldFrames struct {
	frames  []replicate.Arrived
	missing []chunk.ID
	shared  []byte
}

// share announces a frame that never changes, so that Frame need not copy it. h may be nil.
func (h *heldFrames) share(stored []byte) {
	if h != nil {
		h.shared = stored
	}
}

// Frame implements serve.FrameWriter.
func (h *heldFrames) Frame(refs []chunk.Ref, stored []byte) error {
	if len(h.shared) == 0 || &h.shared[0] != &stored[0] {
		stored = slices.Clone(stored)
	}
	h.frames = append(h.frames, replicate.Arrived{Refs: slices.Clone(refs), Stored: stored})
	return nil
}

// Missing implements serve.FrameWriter.
func (h *heldFrames) Missing(ids []chunk.ID) error {
	h.missing = append(h.missing, ids...)
	return nil
}

// without returns the chunks that are in none of the frames.
func (h *heldFrames) without(ids []chunk.ID) []chunk.ID {
	var all recordingWriter
	for _, f := range h.frames {
		all.sent = append(all.sent, f.Refs...)
	}
	return all.unsent(ids)
}

func (h *heldFrames) sendTo(w serve.FrameWriter) error {
	h.shared = nil
	for i, f := range h.frames {
		h.frames[i] = replicate.Arrived{}
		if err := w.Frame(f.Refs, f.Stored); err != nil {
			return err
		}
	}
	if len(h.missing) == 0 {
		return nil
	}
	return w.Missing(h.missing)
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
	return slices.DeleteFunc(slices.Clone(want), w.isSent())
}

// isSent returns a test for the chunks that have been sent so far.
func (w *recordingWriter) isSent() func(chunk.ID) bool {
	sent := make(map[chunk.ID]bool, len(w.sent))
	for _, ref := range w.sent {
		sent[ref.ID] = true
	}
	return func(id chunk.ID) bool { return sent[id] }
}
