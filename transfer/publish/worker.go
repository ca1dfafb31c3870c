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

// worker takes spans until there are none left. It reads, cuts, hashes and compresses in one
// goroutine: each of these is bound by the CPU, and another worker has the other one.
type worker struct {
	*run
	cutter *chunk.Cutter
	packer *packer
	number int     // among workers
	out    *batch  // nil where nothing is sent
	held   []*part // in order; the last one may be in work
	spare  *part   // for the next span
}

// part is a span as it is cut.
type part struct {
	span  int64
	leaf  manifest.Leaf
	early bool   // it was begun before it was known what is to be sent
	late  []late // chunks that were cut by then
	done  bool   // it turned out to be finished
}

// late is a chunk that lies at an offset of the disk.
type late struct {
	ref chunk.Ref
	at  int64
}

func (r *run) newWorker(number int, enc frame.Compressor, mem *arena) (*worker, error) {
	cutter, err := chunk.NewCutter(r.opts.Params, mem.take(r.opts.cutBuffer()))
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
	if err := w.settle(ctx); err != nil {
		return err
	}
	return w.handOver(ctx)
}

// wait waits until it is known what is to be sent.
func (w *worker) wait(ctx context.Context) error {
	select {
	case <-w.learned:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// knows says whether it is known by now.
func (w *worker) knows() bool {
	select {
	case <-w.learned:
		return true
	default:
		return false
	}
}

// span works one span off, or holds it until it is known what is to be sent.
func (w *worker) span(ctx context.Context, span int64) error {
	start, length := span*w.shape.Span, w.shape.SpanLength(span)
	early := !w.knows()
	if !early {
		if ref, ok := w.done[span]; ok {
			w.meter.add(Progress{BytesRead: length, DataBytes: ref.Bytes, AllocatedRead: w.allocated[span]})
			return nil
		}
	}
	p := w.begin(span, early)
	var told, unreported int64
	remaining := w.allocated[span]
	err := w.cutter.Span(ctx, w.src, start, length, func(c chunk.Piece, data []byte) error {
		unreported = min(unreported+int64(len(data)), remaining)
		if end := c.Offset + int64(c.Length); end-told >= 4<<20 {
			w.meter.add(Progress{BytesRead: end - told, AllocatedRead: unreported})
			told, remaining, unreported = end, remaining-unreported, 0
		}
		if c.Hole {
			p.leaf.AddHole(uint32(c.Length))
			return nil
		}
		return w.chunk(ctx, p, late{chunk.Ref{ID: c.ID, Length: uint32(len(data))}, start + c.Offset}, data)
	})
	if err != nil {
		return fmt.Errorf("span %d: %w", span, err)
	}
	w.meter.add(Progress{BytesRead: length - told, DataBytes: p.leaf.Sums().Bytes, AllocatedRead: remaining})
	if err := w.check(); err != nil {
		return err
	}
	if !w.knows() && len(w.held) < w.opts.Early {
		return nil
	}
	return w.settle(ctx)
}

// begin holds a new part.
func (w *worker) begin(span int64, early bool) *part {
	p := w.spare
	if p == nil {
		p = &part{}
	}
	w.spare = nil
	*p = part{span: span, leaf: manifest.Leaf{Entries: p.leaf.Entries[:0]}, early: early}
	w.held = append(w.held, p)
	return p
}

// chunk notes a chunk, and packs it where it is new.
func (w *worker) chunk(ctx context.Context, p *part, c late, data []byte) error {
	p.leaf.AddChunk(c.ref)
	if w.remote == nil {
		return nil
	}
	if p.early && !w.knows() {
		p.late = append(p.late, c)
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

// settle sends what is held.
func (w *worker) settle(ctx context.Context) error {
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

// catchUp sends the parts that are held but for the last, and of that what was cut before it was known what is to be sent.
func (w *worker) catchUp(ctx context.Context) error {
	for {
		p := w.held[0]
		if err := w.again(ctx, p); err != nil {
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

// again reads the late chunks of a part that are new, and packs them.
func (w *worker) again(ctx context.Context, p *part) error {
	if !p.early {
		return nil
	}
	p.early = false
	if _, p.done = w.done[p.span]; p.done {
		return nil
	}
	for _, c := range p.late {
		if err := w.pack(ctx, c.ref, func(b []byte) error {
			if n, err := w.src.ReadAt(b, c.at); n < len(b) {
				return fmt.Errorf("read %d bytes at %d again: %w", len(b), c.at, err)
			}
			return w.check() // that they are what was hashed
		}); err != nil {
			return err
		}
	}
	return nil
}

// pack takes a chunk into the frame that is being made, where it is new: fill writes its bytes there.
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

// flush compresses the chunks gathered into one frame of the batch.
func (w *worker) flush(ctx context.Context) error {
	if w.packer.empty() {
		return nil
	}
	stored, err := w.packer.seal()
	if err != nil {
		return err
	}
	refs, plain := w.packer.refs, len(w.packer.plain)
	if err := w.room(ctx, wire.FrameSize(len(refs), len(stored))); err != nil {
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
func (w *worker) finish(ctx context.Context, p *part) error {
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
	if err := w.room(ctx, wire.LeafSize(len(node))); err != nil {
		return err
	}
	w.count(func(r *Result) { r.SentLeaves++ })
	return w.out.leaf(p.span, node)
}

// room makes sure that a record of so many bytes fits the worker's batch.
func (w *worker) room(ctx context.Context, record int) error {
	if w.out != nil {
		if w.out.fits(record) {
			return nil
		}
		if err := w.handOver(ctx); err != nil {
			return err
		}
	}
	select {
	case w.out = <-w.empty:
		w.out.worker = w.number
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// handOver ends the worker's batch and gives it to a sender.
func (w *worker) handOver(ctx context.Context) error {
	b := w.out
	if b == nil || b.empty() {
		return nil
	}
	w.out = nil
	if err := b.w.End(); err != nil {
		return err
	}
	select {
	case w.full <- b:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
