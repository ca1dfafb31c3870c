package publish

import (
	"context"
	"fmt"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
	"loggia/transfer/wire"
)

// worker processes spans until none are left. It reads, chunks, hashes and compresses in one goroutine, because all
// these steps are CPU-bound and other workers use the other cores.
type worker struct {
	*run
	cutter *chunk.Cutter
	packer *packer
	number int          // index of this worker
	out    *batch       // batch being filled; may be nil
	held   []*spanState // spans that are not sent yet, in order; the last may still be being chunked
	spare  *spanState   // reused for the next span
}

// spanState is a span that is being chunked or waits to be sent.
type spanState struct {
	span     int64
	leaf     manifest.Leaf
	early    bool            // started before the known chunks were loaded
	deferred []deferredChunk // chunks found before the known chunks were loaded
	done     bool            // the node already has this span
}

// deferredChunk is a chunk and its disk offset, so that it can be read again.
type deferredChunk struct {
	ref chunk.Ref
	at  int64
}

func (r *run) newWorker(number int, enc frame.Compressor, mem *arena) (*worker, error) {
	cutter, err := chunk.NewCutter(r.opts.Params, mem.take(r.opts.chunkBuffer()))
	if err != nil {
		return nil, err
	}
	w := &worker{run: r, number: number, cutter: cutter}
	if r.remote != nil {
		w.packer = newPacker(r.opts, enc, mem)
	}
	return w, nil
}

func (w *worker) work(ctx context.Context) error {
	if w.opts.Early == 0 {
		if err := w.wait(ctx); err != nil {
			return err
		}
	}
	for {
		span := w.next.Add(1) - 1
		if span >= w.shape.Spans() {
			break
		}
		if err := w.span(ctx, span); err != nil {
			return err
		}
	}
	if err := w.sendHeld(ctx); err != nil {
		return err
	}
	return w.submitBatch(ctx)
}

// wait blocks until the known chunks and finished spans are loaded.
func (w *worker) wait(ctx context.Context) error {
	select {
	case <-w.knownLoaded:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// isKnownLoaded reports whether wait would return at once.
func (w *worker) isKnownLoaded() bool {
	select {
	case <-w.knownLoaded:
		return true
	default:
		return false
	}
}

// span chunks one span. It sends the span, or holds it if the known chunks are not loaded yet.
func (w *worker) span(ctx context.Context, span int64) error {
	start, length := span*w.shape.Span, w.shape.SpanLength(span)
	early := !w.isKnownLoaded()
	if !early {
		if ref, ok := w.done[span]; ok {
			w.meter.add(Progress{BytesRead: length, DataBytes: ref.Bytes, AllocatedRead: w.allocated[span]})
			return nil
		}
	}

	if listed, err := w.listedSpan(ctx, span); err != nil {
		return fmt.Errorf("span %d: %w", span, err)
	} else if listed {
		return nil
	}

	p := w.begin(span, early)
	var reported, unreported int64
	remaining := w.allocated[span]
	err := w.cutter.Span(ctx, w.src, start, length, func(c chunk.Piece, data []byte) error {
		unreported = min(unreported+int64(len(data)), remaining)
		if end := c.Offset + int64(c.Length); end-reported >= 4<<20 {
			w.meter.add(Progress{BytesRead: end - reported, AllocatedRead: unreported})
			reported = end
			remaining = remaining - unreported
			unreported = 0
		}

		if c.Hole {
			p.leaf.AddHole(uint32(c.Length))
			return nil
		}
		return w.chunk(ctx, p, deferredChunk{chunk.Ref{ID: c.ID, Length: uint32(len(data))}, start + c.Offset}, data)
	})
	if err != nil {
		return fmt.Errorf("span %d: %w", span, err)
	}
	w.meter.add(Progress{BytesRead: length - reported, DataBytes: p.leaf.Sums().Bytes, AllocatedRead: remaining})

	if err := w.checkSource(); err != nil {
		return err
	}
	if !w.isKnownLoaded() && len(w.held) < w.opts.Early {
		return nil
	}
	return w.sendHeld(ctx)
}

func (w *worker) begin(span int64, early bool) *spanState {
	p := w.spare
	if p == nil {
		p = &spanState{}
	}
	w.spare = nil
	*p = spanState{span: span, leaf: manifest.Leaf{Entries: p.leaf.Entries[:0]}, early: early}
	w.held = append(w.held, p)
	return p
}

// chunk adds a chunk to the leaf, and packs it if it is new.
func (w *worker) chunk(ctx context.Context, p *spanState, c deferredChunk, data []byte) error {
	p.leaf.AddChunk(c.ref)
	if w.remote == nil {
		return nil
	}
	if p.early && !w.isKnownLoaded() {
		p.deferred = append(p.deferred, c)
		return nil
	}
	if p.early {
		if err := w.catchUp(ctx); err != nil {
			return err
		}
	}
	if p.done {
		return nil
	}
	return w.pack(ctx, c.ref, func(b []byte) error {
		copy(b, data)
		return nil
	})
}

// sendHeld waits for the known chunks and then sends all held spans.
func (w *worker) sendHeld(ctx context.Context) error {
	if err := w.wait(ctx); err != nil || len(w.held) == 0 {
		return err
	}
	if err := w.catchUp(ctx); err != nil {
		return err
	}
	last := w.held[0]
	w.held = w.held[:0]
	w.spare = last
	return w.finish(ctx, last)
}

// catchUp does the work that was deferred until the known chunks were loaded. It sends all held spans but the last, and
// packs the deferred chunks of the last.
func (w *worker) catchUp(ctx context.Context) error {
	for {
		p := w.held[0]
		if err := w.packDeferred(ctx, p); err != nil {
			return err
		}
		if len(w.held) == 1 {
			return nil
		}
		w.held = w.held[1:]
		if err := w.finish(ctx, p); err != nil {
			return err
		}
	}
}

// packDeferred reads a span's deferred chunks again and packs those that are new.
func (w *worker) packDeferred(ctx context.Context, p *spanState) error {
	if !p.early {
		return nil
	}
	p.early = false
	_, p.done = w.done[p.span]
	if p.done {
		return nil
	}
	for _, c := range p.deferred {
		if err := w.pack(ctx, c.ref, func(b []byte) error {
			if n, err := w.src.ReadAt(b, c.at); n < len(b) {
				return fmt.Errorf("read %d bytes at %d again: %w", len(b), c.at, err)
			}
			return w.checkSource() // the bytes must be unchanged since they were hashed
		}); err != nil {
			return err
		}
	}
	return nil
}

// pack adds a chunk to the current frame if it is new. fill writes the chunk's bytes into the frame.
func (w *worker) pack(ctx context.Context, ref chunk.Ref, fill func([]byte) error) error {
	if fresh, err := w.known.AddNew(ref.ID, 0); err != nil || !fresh {
		return err
	}
	if !w.packer.fits(int(ref.Length)) {
		if err := w.flush(ctx); err != nil {
			return err
		}
	}
	return fill(w.packer.add(ref))
}

// flush compresses the collected chunks into a frame and adds it to the batch.
func (w *worker) flush(ctx context.Context) error {
	if w.packer.empty() {
		return nil
	}
	stored, err := w.packer.seal()
	if err != nil {
		return err
	}
	refs := w.packer.refs
	plain := len(w.packer.plain)
	if err := w.ensureSpace(ctx, wire.FrameSize(len(refs), len(stored))); err != nil {
		return err
	}
	if err := w.out.frame(refs, stored); err != nil {
		return err
	}
	w.count(func(r *Result) {
		r.SentFrames++
		r.SentChunks += int64(len(refs))
		r.SentPlain += int64(plain)
		r.SentStored += int64(len(stored))
	})
	w.packer.reset()
	return nil
}

// finish sends the last frame of a span and its leaf.
func (w *worker) finish(ctx context.Context, p *spanState) error {
	sums := p.leaf.Sums()
	if p.done || sums.Count == 0 {
		return nil
	}
	node, err := p.leaf.Encode(w.opts.Params, w.shape.SpanLength(p.span))
	if err != nil {
		return fmt.Errorf("leaf of span %d: %w", p.span, err)
	}
	ref := manifest.SpanRef{Span: p.span, ID: digest.Of(node), Sums: sums}
	if err := w.opts.Nodes(ctx, ref.ID, node); err != nil {
		return err
	}
	if err := w.builder.AddRef(ref); err != nil {
		return err
	}
	if w.remote == nil {
		return nil
	}
	if err := w.flush(ctx); err != nil {
		return err
	}
	if err := w.ensureSpace(ctx, wire.LeafSize(len(node))); err != nil {
		return err
	}
	w.count(func(r *Result) { r.SentLeaves++ })
	return w.out.leaf(p.span, node)
}

// ensureSpace gives the worker a batch with space for a record of the given size.
func (w *worker) ensureSpace(ctx context.Context, record int) error {
	if w.out != nil {
		if w.out.fits(record) {
			return nil
		}
		if err := w.submitBatch(ctx); err != nil {
			return err
		}
	}
	out, err := w.sender.emptyBatch(ctx)
	if err != nil {
		return err
	}
	out.worker = w.number
	w.out = out
	return nil
}

// submitBatch ends the worker's batch and passes it to a sender.
func (w *worker) submitBatch(ctx context.Context) error {
	b := w.out
	if b == nil || b.empty() {
		return nil
	}
	w.out = nil
	if err := b.w.End(); err != nil {
		return err
	}
	return w.sender.submit(ctx, b)
}
