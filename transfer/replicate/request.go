package replicate

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"loggia/internal/deltapolicy"
	"loggia/internal/inflight"
	"loggia/transfer/chunk"
	"loggia/transfer/pack"
)

// The maximum number of chunks in a request over one connection (maxChunks) and over several (wideChunks).
const (
	maxChunks  = 4 << 10
	wideChunks = 32 << 10
)

// The reasons for canceling a request. None counts as a failure of the source.
var (
	errSlow      = errors.New("other sources were faster")
	errDuplicate = errors.New("another request to the source was faster")
	errGone      = errors.New("the source is no longer available")
)

// request is one in-flight request to one source.
type request struct {
	from        *sourceState
	pieces      []*piece
	ids         []chunk.ID
	spans       []int64 // the span of each id, if the run may use deltas
	deltas      bool    // the request accepts deltas
	known       trustedFrames
	limit       int64
	began       time.Time
	storeTime   time.Duration // the run's total wait for its target when the request began
	connections int64         // used to read the response
	failures    int           // the source's failure count when the request began
	bytes       atomic.Int64
	cancel      context.CancelCauseFunc

	counted int64 // the part of bytes that countDelivered has counted
}

// requestResult is the outcome of a request. failed and err are the results of fetchFrom.
type requestResult struct {
	*request
	failed, err error
	took        time.Duration
}

// start requests the pieces from s in a new goroutine.
func (d *dispatcher) start(ctx context.Context, s *sourceState, pieces []*piece) error {
	f := &request{
		from:        s,
		known:       trustedFrames{},
		limit:       1 << 20,
		began:       d.r.sourceSet.now(),
		storeTime:   d.r.storing.Read().Total,
		connections: d.connections(s),
		failures:    d.r.sourceSet.failureCount(s),
	}

	chunks := 0
	for _, p := range pieces {
		chunks += p.chunks
	}
	f.ids = make([]chunk.ID, 0, chunks)
	for _, p := range pieces {
		if err := d.addPiece(f, p); err != nil {
			return err
		}
	}
	if len(f.ids) == 0 { // all chunks have already arrived
		return nil
	}

	ctx, f.cancel = context.WithCancelCause(ctx)
	ctx, fetch, end := d.r.deltas.begin(ctx, f)
	d.requests[f] = true
	s.inFlight++
	d.r.countRequest(s, 1)

	extra := len(d.requests) > min(inflight.SharedMax, d.sharedRequests())
	d.work.Go(func() {
		defer f.cancel(nil)
		failed, err := d.r.fetchFrom(ctx, s, f.ids, f.limit,
			delivery{kind: pack.Data, fetch: fetch, known: f.known, sink: &dataSink{d.r, f}, extra: extra})
		end()
		d.ended <- requestResult{f, failed, err, d.r.sourceSet.now().Sub(f.began)}
	})
	return nil
}

// age returns how long a request has run, without the time that the run has waited for its target. A slow target holds
// up all requests, and repeating one would only send its data again.
func (d *dispatcher) age(f *request) time.Duration {
	return d.r.sourceSet.now().Sub(f.began) - (d.r.storing.Read().Total - f.storeTime)
}

// addPiece adds a piece to a request. The first request for a piece loads its chunks from the plan. A piece whose chunks
// all arrived in other pieces' frames is finished instead.
func (d *dispatcher) addPiece(f *request, p *piece) error {
	refs := d.r.wants.remaining(p)
	if p.requests == 0 {
		var err error
		if refs, err = d.load(p); err != nil {
			return err
		}
	}
	if len(refs) == 0 {
		return nil
	}
	for id, chunks := range p.known {
		f.known[id] = chunks
	}
	for _, ref := range refs {
		f.ids = append(f.ids, ref.ID)
		if d.r.o.Deltas != nil {
			f.spans = append(f.spans, p.Span)
		}
		f.limit += 2*int64(ref.Length) + 128
	}
	p.requests++
	f.pieces = append(f.pieces, p)
	return nil
}

// load reads a piece's missing chunks from the plan and registers them as wanted.
func (d *dispatcher) load(p *piece) ([]chunk.Ref, error) {
	jobs, err := d.plan.read(p)
	if err != nil {
		return nil, err
	}
	p.want = make([]chunk.Ref, 0, p.chunks)
	p.known = make(trustedFrames, len(jobs))
	for _, j := range jobs {
		p.known[j.frame.ID] = j.frame.Chunks
		p.want = append(p.want, j.want...)
	}
	if p.tried {
		missing, err := d.r.target.Missing(ids(p.want))
		if err != nil {
			return nil, err
		}
		p.want = only(p.want, missing)
	}
	p.tried = true
	d.r.wants.load(p)
	if len(p.want) == 0 {
		d.finish(p)
	}
	return p.want, nil
}

func ids(refs []chunk.Ref) []chunk.ID {
	ids := make([]chunk.ID, len(refs))
	for i, ref := range refs {
		ids[i] = ref.ID
	}
	return ids
}

// only removes from refs, in place, the chunks that are not in ids. ids must be a subsequence of refs.
func only(refs []chunk.Ref, ids []chunk.ID) []chunk.Ref {
	kept := refs[:0]
	for _, ref := range refs {
		if len(ids) > 0 && ref.ID == ids[0] {
			kept = append(kept, ref)
			ids = ids[1:]
		}
	}
	return kept
}

// handleResult updates the source and the pieces of a request that has ended.
func (d *dispatcher) handleResult(l requestResult) error {
	s := l.from
	delete(d.requests, l.request)
	s.inFlight--
	s.ended = true
	d.countDelivered(l.request)
	d.r.countRequest(s, -1)

	if l.err != nil && !errors.Is(l.err, deltapolicy.ErrSwitched) && !errors.Is(l.err, errShed) &&
		!errors.Is(l.err, errSlow) && !errors.Is(l.err, errDuplicate) && !errors.Is(l.err, errGone) {
		return l.err
	}

	d.collectPieces()
	d.recordOutcome(l)
	for _, p := range l.pieces {
		if p.done {
			p.requests--
			continue
		}
		last := p.requests == 1
		lacks, held := d.r.wants.leave(p, last)
		if lacks && l.failed == nil && l.err == nil {
			p.misses[s] = miss{d.r.sourceSet.now(), p.misses[s].times + 1}
		}
		if !held {
			p.requests--
		}
		if last {
			p.want = nil
			p.known = nil
		}
	}
	return nil
}

// collectPieces finishes the pieces that are complete, and releases those that are no longer held.
func (d *dispatcher) collectPieces() {
	done, freed := d.r.wants.take()
	for _, p := range freed {
		p.requests--
	}
	d.finish(done...)
}

// recordOutcome updates the source's failure count and speed from the result of a request.
func (d *dispatcher) recordOutcome(l requestResult) {
	sourceSet := d.r.sourceSet
	bytes := l.bytes.Load()
	switch {
	case errors.Is(l.err, deltapolicy.ErrSwitched), errors.Is(l.err, errShed): // not a retry
		return
	case errors.Is(l.err, errGone), errors.Is(l.err, errDuplicate):
	case errors.Is(l.err, errSlow):
		sourceSet.overtaken(l.from)
	case l.failed != nil:
		sourceSet.failed(l.from, l.failures, bytes > 0, l.failed)
		d.r.retried(l.from, sourceSet.fault(l.from))
		return
	default:
		sourceSet.succeeded(l.from)
		l.from.speed.recordTransfer(bytes/l.connections, l.took, sourceSet.now())
		if bytes >= minSampleBytes {
			d.usualDuration += (l.took - d.usualDuration) / 4
			l.from.lastBytes = bytes
			l.from.lastAge = d.age(l.request)
		}
		return
	}
	d.r.retried(l.from, sourceSet.fault(l.from))
}

// dataSink is the frameSink for data frames.
type dataSink struct {
	r *run
	f *request
}

func (c *dataSink) wants(refs []chunk.Ref) bool { return c.r.wants.any(refs) }

func (c *dataSink) keep(refs []chunk.Ref, stored int, add func(lane uint64) error) error {
	pieces := c.r.wants.claim(refs)
	if len(pieces) == 0 { // another request was faster
		c.r.wasted(c.f.from, int64(stored))
		return nil
	}
	if err := add(pieces[0].lane()); err != nil {
		c.r.wants.unclaim(pieces)
		return err
	}
	c.f.bytes.Add(int64(stored))
	c.r.kept(c.f.from, pack.Data, int64(stored))
	c.r.wants.kept(pieces, c.f)
	return nil
}

func (p *piece) String() string { return fmt.Sprintf("piece %d of span %d", p.Group, p.Span) }
