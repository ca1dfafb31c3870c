package replicate

import (
	"context"

	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/manifest"
)

// The leaves of several spans are requested together. The batch size doubles from minLeaves to maxLeaves, so that
// downloads begin early and later batches save round trips.
const (
	minLeaves = 1
	maxLeaves = 64
)

// idsInMemory is how many planned chunk ids are kept in memory before the set spills to disk.
const idsInMemory = 64 << 10

// spanLeaves refers to one span's manifest leaf and table leaf.
type spanLeaves struct{ leaf, table manifest.SpanRef }

// diff downloads both trees of the disk into the target and records the missing frames in p. It sends batches of pieces
// to found as it discovers them.
func (r *run) diff(ctx context.Context, p *plan, found chan<- []*piece) error {
	get := newNodes(r)
	if err := get.addPeeked(ctx, r.o.Peeked); err != nil {
		return err
	}
	root, table, err := get.roots(ctx, r.o.Disk)
	if err != nil {
		return err
	}
	r.begin(table.Stored)
	old, err := r.base(ctx, get, root)
	if err != nil {
		return err
	}
	planned := idset.New(r.o.TempDir, idsInMemory)
	defer planned.Close()
	s := &differ{r: r, get: get, root: root, plan: p, planned: planned, found: found, batchSize: minLeaves}
	if r.deltas.Choose != nil {
		s.choose, s.batchSize = r.deltas.Choose, anchorLeaves
	}
	err = manifest.TableDiff(ctx, get, old, manifest.Pair{Root: root, Table: table},
		func(leaf, table manifest.SpanRef) error { return s.add(ctx, spanLeaves{leaf, table}) },
		func(first, spans int64, same manifest.Sums) {
			r.present(same.Bytes)
			r.o.Share.addSpans(first, spans)
		})
	if err != nil {
		return err
	}
	if err := s.spans(ctx); err != nil {
		return err
	}
	if s.pieces < maxOpen && r.o.Compared != nil {
		r.o.Compared(true)
	}
	return nil
}

func open(ctx context.Context, get manifest.Getter, d Identity) (manifest.Root, manifest.Table, error) {
	root, err := manifest.Open(ctx, get, d.Root)
	if err != nil {
		return root, manifest.Table{}, err
	}
	table, err := manifest.OpenTable(ctx, get, d.Table, root)
	return root, table, err
}

// differ turns the spans that differ from the base into pieces to download. It reads their leaves in batches.
type differ struct {
	r         *run
	get       *nodes
	root      manifest.Root
	plan      *plan
	planned   *idset.Set
	found     chan<- []*piece
	batch     []spanLeaves
	batchSize int
	pieces    int    // found so far
	missing   []bool // by chunk number in the current span: missing and not yet assigned to a frame

	choose  func(context.Context, []Anchor) *DeltaOptions // nil once the base is chosen
	anchors []Anchor
}

// add queues a span, and processes the batch when it is full.
func (s *differ) add(ctx context.Context, p spanLeaves) error {
	s.batch = append(s.batch, p)
	if len(s.batch) < s.batchSize {
		return nil
	}
	s.batchSize = min(2*s.batchSize, maxLeaves)
	return s.spans(ctx)
}

// spans downloads the leaves of the queued spans, and sends the pieces that have missing chunks to s.found.
func (s *differ) spans(ctx context.Context) error {
	batch := s.batch
	s.batch = s.batch[:0]

	ids := make([]chunk.ID, 0, 2*len(batch))
	for _, b := range batch {
		ids = append(ids, b.leaf.ID, b.table.ID)
	}
	if err := s.get.prefetch(ctx, ids); err != nil {
		return err
	}

	var pieces []*piece
	for _, b := range batch {
		leaf, err := manifest.ReadLeaf(ctx, s.get, s.root, b.leaf)
		if err != nil {
			return err
		}
		chunks := leaf.Numbered()
		table, err := manifest.ReadTableLeaf(ctx, s.get, b.table, chunks)
		if err != nil {
			return err
		}
		if pieces, err = s.span(pieces, b.leaf.Span, chunks, table); err != nil {
			return err
		}
	}
	s.get.forget(ids)

	if len(pieces) == 0 {
		return nil
	}
	s.chooseBase(ctx)
	select {
	case s.found <- pieces:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// span adds the span's frames that contain missing chunks to the plan, and appends their pieces. Pieces without a
// missing chunk are announced to peers at once.
func (s *differ) span(pieces []*piece, span int64, chunks manifest.Numbered, table *manifest.TableLeaf) ([]*piece, error) {
	if err := s.findMissing(chunks); err != nil {
		return nil, err
	}
	s.noteAnchors(span, chunks.Refs)
	var present uint32
	for g, frames := range groups(table) {
		var jobs []job
		for _, f := range frames {
			if want := s.wanted(f, chunks); len(want) > 0 {
				jobs = append(jobs, job{frame: f, want: want})
			}
		}
		if len(jobs) == 0 {
			present |= 1 << g
			continue
		}
		p, err := s.plan.add(Piece{span, uint8(g)}, jobs)
		if err != nil {
			return nil, err
		}
		pieces = append(pieces, p)
		s.report(jobs)
	}
	s.r.o.Share.add(span, present)
	return pieces, nil
}

// report passes a piece to Options.Missing. It stops at maxOpen pieces, where the diff starts to wait for the downloads.
func (s *differ) report(jobs []job) {
	s.pieces++
	if s.pieces <= maxOpen && s.r.o.Missing != nil {
		for _, j := range jobs {
			s.r.o.Missing(j.want, j.stored())
		}
	}
	if s.pieces == maxOpen && s.r.o.Compared != nil {
		s.r.o.Compared(false)
	}
}

// wanted returns the chunks to download from a frame. It clears them in s.missing, so that no later frame includes them.
func (s *differ) wanted(f manifest.Frame, chunks manifest.Numbered) (want []chunk.Ref) {
	var plain int64 // total length of the wanted chunks
	for _, c := range f.Chunks {
		if k := chunks.Of(c.ID); k > 0 && s.missing[k-1] {
			s.missing[k-1] = false
			if want == nil {
				want = make([]chunk.Ref, 0, len(f.Chunks)) // usually all of a frame's chunks are missing, or none
			}
			want = append(want, c)
			plain += int64(c.Length)
		}
	}
	s.r.present(int64(f.Stored) - f.Share(plain))
	return want
}

// findMissing sets s.missing to the span's chunks that are neither stored nor planned, and marks them as planned.
func (s *differ) findMissing(chunks manifest.Numbered) error {
	s.missing = append(s.missing[:0], make([]bool, len(chunks.Refs))...)
	missing, err := s.r.target.Missing(ids(chunks.Refs))
	if err != nil {
		return err
	}
	for _, id := range missing {
		if s.missing[chunks.Of(id)-1], err = s.planned.AddNew(id, 0); err != nil {
			return err
		}
	}
	return nil
}

// base opens the trees of Options.Base. It returns the zero Pair if there is no base, or if the base was chunked with
// other parameters than like.
func (r *run) base(ctx context.Context, get manifest.Getter, like manifest.Root) (manifest.Pair, error) {
	if r.o.Base.Root.IsZero() {
		return manifest.Pair{}, nil
	}
	root, table, err := open(ctx, get, r.o.Base)
	if err != nil || root.Params != like.Params {
		return manifest.Pair{}, err
	}
	return manifest.Pair{Root: root, Table: table}, nil
}
