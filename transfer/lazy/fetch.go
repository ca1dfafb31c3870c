package lazy

import (
	"cmp"
	"context"
	"fmt"

	"loggia/internal/chunkcache"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/pull"
)

// Limits on concurrent requests. Read-ahead, Prefetch and Fill have a separate limit, so they never take slots from
// blocked reads.
const (
	demandRequests     = 8
	backgroundRequests = prefetchRequests + 1 // one more for read-ahead
)

const decoders = 4

var errOmitted = fmt.Errorf("%w: the response lacks a requested chunk", pull.ErrVerification)

// pending tracks a chunk from its request until it is in the cache.
type pending struct {
	done chan struct{}
	data []byte
	err  error

	// shared means that the request serves several reads, or read-ahead, Prefetch or Fill. It is final once done is closed.
	shared bool
}

// finish sets the result and returns true, unless the result is already set. The caller must hold Disk.mu.
func (p *pending) finish(data []byte, err error) bool {
	if p.finished() {
		return false
	}
	p.data = data
	p.err = err
	close(p.done)
	return true
}

func (p *pending) finished() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (p *pending) wait(ctx context.Context, e extent) ([]byte, error) {
	select {
	case <-p.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if p.err == nil && len(p.data) != int(e.Length) {
		return nil, fmt.Errorf("%w: the manifest has the wrong length for chunk %s", pull.ErrVerification, e.ID.Short())
	}
	return p.data, p.err
}

// track returns a chunk's entry in d.inFlight, and reports whether it had to create it. The caller must hold d.mu.
func (d *Disk) track(id chunk.ID) (*pending, bool) {
	p, ok := d.inFlight[id]
	if !ok {
		p = &pending{done: make(chan struct{})}
		d.inFlight[id] = p
	}
	return p, !ok
}

// request returns a result for each extent. It starts one fetch for those that are not already in flight.
func (d *Disk) request(extents []extent, slots chan struct{}) []*pending {
	d.mu.Lock()
	defer d.mu.Unlock()
	results, wanted := d.trackAll(extents)
	for _, c := range wanted {
		c.result.shared = slots == d.backgroundSlots
	}
	if len(wanted) > 0 {
		d.fetches.Go(func() { d.fetch(slots, func() []wantedChunk { return wanted }) })
	}
	return results
}

// requestMerged is request for a read, whose fetch may be merged with those of its neighbors while it waits for a slot.
func (d *Disk) requestMerged(extents []extent) []*pending {
	d.mu.Lock()
	defer d.mu.Unlock()
	results, wanted := d.trackAll(extents)
	if len(wanted) > 0 {
		d.queued = append(d.queued, wanted)
		d.fetches.Go(func() { d.fetch(d.demandSlots, d.takeQueued) })
	}
	return results
}

// trackAll returns a result for each extent, and the chunks that the caller must fetch. The caller must hold d.mu.
func (d *Disk) trackAll(extents []extent) (results []*pending, wanted []wantedChunk) {
	results = make([]*pending, len(extents))
	for i, e := range extents {
		var isNew bool
		results[i], isNew = d.track(e.ID)
		if isNew {
			wanted = append(wanted, wantedChunk{e, results[i]})
		}
	}
	return results, wanted
}

// fetch waits for a slot, and then requests the chunks that choose returns.
func (d *Disk) fetch(slots chan struct{}, choose func() []wantedChunk) {
	slots <- struct{}{}
	chunks := choose()
	var wants []pull.Want
	for _, c := range chunks {
		if span := c.at / d.outline.root.Shape().Span; len(wants) == 0 || wants[len(wants)-1].Span != span {
			wants = append(wants, pull.Want{Span: span})
		}
		wants[len(wants)-1].IDs = append(wants[len(wants)-1].IDs, c.ID)
	}
	var err error
	if len(wants) > 0 {
		err = d.source.Fetch(d.ctx, wants, true, d.receive)
	}
	<-slots

	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range chunks {
		if c.result.finish(nil, cmp.Or(err, errOmitted)) {
			delete(d.inFlight, c.ID)
		}
	}
}

// receive hands the chunks of a frame to their readers, then caches them. Chunks that were not requested are kept too,
// since they are neighbors on the disk.
func (d *Disk) receive(stored []byte, refs []chunk.Ref) error {
	d.fetched.Add(int64(len(stored)))
	chunks, err := d.verify(stored, refs)
	if err != nil {
		return err
	}
	var delivered []chunkcache.Chunk
	d.mu.Lock()
	for _, c := range chunks {
		if p, _ := d.track(c.ID); p.finish(c.Data, nil) {
			delivered = append(delivered, c)
		}
	}
	d.mu.Unlock()
	d.store(delivered)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range delivered {
		delete(d.inFlight, c.ID)
	}
	return nil
}

// store writes to the cache. A failure does not concern the readers.
func (d *Disk) store(chunks []chunkcache.Chunk) {
	if err := d.cache.Put(d.ctx, chunks); err != nil && d.ctx.Err() == nil {
		d.cacheFailures.Add(1)
		d.writeWarning.Do(func() { d.log.Warn("cannot write to the cache; reads continue from the cluster", "error", err) })
	}
}

func (d *Disk) verify(stored []byte, refs []chunk.Ref) ([]chunkcache.Chunk, error) {
	plain, err := frame.Decode(nil, stored, d.decoder)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", pull.ErrVerification, err)
	}
	chunks := make([]chunkcache.Chunk, len(refs))
	for i, data := range chunk.Verified(plain, refs, nil) {
		if data == nil {
			return nil, fmt.Errorf("%w: chunk %s does not match its digest", pull.ErrVerification, refs[i].ID.Short())
		}
		chunks[i] = chunkcache.Chunk{ID: refs[i].ID, Data: data}
	}
	return chunks, nil
}
