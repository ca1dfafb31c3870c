package pull

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/known"
	"loggia/transfer/manifest"
)

// setSeedIndex makes the pipeline and the deltas take the seed's chunks from the given offsets.
func (p *puller) setSeedIndex(offsets *idset.Set) {
	p.seed = offsets
	if p.deltas != nil {
		p.deltas.base.Offsets = offsets
	}
}

func (p *puller) loadKnown(ctx context.Context) error {
	if p.o.Seed == nil || p.o.Known == nil {
		return nil
	}
	set := idset.New(p.o.TempDir, idsInMemory)
	var full error
	err := p.o.Known.Chunks(ctx, func(ref chunk.Ref, at int64) error {
		full = set.Add(ref.ID, uint64(at))
		return full
	})
	if err == nil {
		p.setSeedIndex(set)
		if cached, ok := p.o.Known.(KnownManifest); ok {
			p.seedRoot = cached.Root()
		}
		return nil
	}
	set.Close()
	if full != nil {
		return full
	}
	return ctx.Err() // fall back to chunking the seed
}

// findLeavesInSeed computes the manifest of an unknown seed, so that its leaves need not be fetched. That costs a second
// pass over the seed, so it is done only if most leaves are likely to be there.
func (p *puller) findLeavesInSeed(ctx context.Context) error {
	if p.o.Known != nil || p.remote == nil || p.remote.isComplete() || !p.seedHasMostLeaves(ctx) {
		return nil
	}
	nodes := known.NewRecorder()
	p.remote.base = nodes
	return p.indexSeed(ctx, nodes.Put)
}

// seedHasMostLeaves reports whether the seed has the disk's content in 2 of 3 evenly spread spans.
func (p *puller) seedHasMostLeaves(ctx context.Context) bool {
	const samples, majority = 3, 2
	cutter, err := p.newCutter()
	if err != nil {
		return false
	}
	builder, err := manifest.NewBuilder(p.root.Params, p.o.Seed.Size(), discardNode)
	if err != nil {
		return false
	}

	equal, different := 0, 0
	for i := 0; equal < majority && different < majority; i++ {
		want := p.remote.Spans[(2*i+1)*len(p.remote.Spans)/(2*samples)]
		var have manifest.SpanRef
		if leaf, err := p.chunkSeedSpan(ctx, cutter, want.Span, func(chunk.ID, int64, []byte) error { return nil }); err == nil {
			have, _ = builder.AddLeaf(ctx, want.Span, leaf)
		}
		if have.ID == want.ID {
			equal++
		} else {
			different++
		}
	}
	return equal == majority
}

func discardNode(context.Context, chunk.ID, []byte) error { return nil }

// indexSeed chunks the seed and records the chunks' offsets in p.seed. put receives the nodes of the seed's manifest.
func (p *puller) indexSeed(ctx context.Context, put manifest.PutFunc) error {
	p.setSeedIndex(idset.New(p.o.TempDir, idsInMemory))
	return p.chunkSeed(ctx, put, func(id chunk.ID, off int64, _ []byte) error { return p.seed.Add(id, uint64(off)) })
}

// copyFromSeed chunks the seed, and writes each chunk that the disk needs to its first offset. A chunk is hashed and
// written from the same buffer, so concurrent changes to the seed are harmless.
func (p *puller) copyFromSeed(ctx context.Context, nodes *spool) error {
	first := idset.New(p.o.TempDir, idsInMemory)
	defer first.Close()

	err := manifest.Walk(ctx, nodes, p.root, func(n int64, leaf *manifest.Leaf) error {
		if err := p.addTo(p.out.layout, span{n, leaf}); err != nil {
			return err
		}
		at := n * p.root.Shape().Span
		for _, e := range leaf.Entries {
			if !e.Hole() {
				if _, err := first.AddNew(e.ID, uint64(at)); err != nil {
					return err
				}
			}
			at += int64(e.Length)
		}
		return nil
	})
	if err == nil {
		err = nodes.stream.end()
	}
	if err != nil {
		return classify(err)
	}

	return p.chunkSeed(ctx, discardNode, func(id chunk.ID, off int64, data []byte) error {
		if p.deltas != nil {
			if err := p.deltas.base.Offsets.Add(id, uint64(off)); err != nil {
				return err
			}
		}
		at, needed, err := first.Get(id)
		if err != nil || !needed {
			return err
		}
		if fresh, err := p.done.AddNew(id, at); err != nil || !fresh {
			return err
		}
		p.seeded.Add(int64(len(data)))
		return p.out.write(data, int64(at))
	})
}

// seedChunkFunc receives the chunk at offset off of the seed. data is valid until it returns.
type seedChunkFunc func(id chunk.ID, off int64, data []byte) error

// chunkSeed chunks the seed with the disk's parameters, calls fn concurrently for each chunk, and sets p.seedRoot.
func (p *puller) chunkSeed(ctx context.Context, put manifest.PutFunc, fn seedChunkFunc) error {
	builder, _ := manifest.NewBuilder(p.root.Params, p.o.Seed.Size(), put) // nil if no disk can have the seed's size
	g, groupCtx := errgroup.WithContext(ctx)
	var next atomic.Int64
	for range p.o.Workers {
		g.Go(func() error {
			cutter, err := p.newCutter()
			if err != nil {
				return err
			}
			for n := next.Add(1) - 1; n*p.root.Shape().Span < p.o.Seed.Size(); n = next.Add(1) - 1 {
				leaf, err := p.chunkSeedSpan(groupCtx, cutter, n, fn)
				if err != nil {
					return fmt.Errorf("read from seed: %w", err)
				}
				if builder != nil {
					_, _ = builder.AddLeaf(groupCtx, n, leaf) // on error, the root matches no version and the source guesses the base
				}
				p.report()
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil || builder == nil {
		return err
	}

	root, err := builder.Finish(ctx)
	if err == nil {
		p.seedRoot = root.ID()
	}
	return err
}

func (p *puller) newCutter() (*chunk.Cutter, error) {
	return chunk.NewCutter(p.root.Params, make([]byte, p.root.Params.BufferSize()+1<<20))
}

// chunkSeedSpan calls fn for each chunk in span n of the seed, and returns the span's leaf.
func (p *puller) chunkSeedSpan(ctx context.Context, cutter *chunk.Cutter, n int64, fn seedChunkFunc) (*manifest.Leaf, error) {
	spanSize := p.root.Shape().Span
	start := n * spanSize
	leaf := new(manifest.Leaf)
	return leaf, cutter.Span(ctx, p.o.Seed, start, min(spanSize, p.o.Seed.Size()-start), func(piece chunk.Piece, data []byte) error {
		if piece.Hole {
			leaf.AddHole(uint32(piece.Length))
			return nil
		}
		leaf.AddChunk(chunk.Ref{ID: piece.ID, Length: uint32(piece.Length)})
		return fn(piece.ID, start+piece.Offset, data)
	})
}

// lenientSeed returns zeros for the parts of a seed that cannot be read, so that a pull can replace a corrupt file.
type lenientSeed struct{ SeedSource }

func (s lenientSeed) ReadAt(b []byte, off int64) (int, error) {
	n, err := s.SeedSource.ReadAt(b, off)
	if err == nil || err == io.EOF && off+int64(n) >= s.Size() {
		return n, err
	}
	clear(b[n:])
	return len(b), nil
}

func (s lenientSeed) NextData(off int64) (start, end int64, err error) {
	if start, end, err = s.SeedSource.NextData(off); err != nil {
		return s.Size(), s.Size(), nil
	}
	return start, end, nil
}
