package pull

import (
	"context"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/manifest"
)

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
		p.seed = set
		if p.deltas != nil {
			p.deltas.base.Offsets = set
			if known, ok := p.o.Known.(interface{ Root() chunk.ID }); ok {
				p.deltas.root = known.Root()
			}
		}
		return nil
	}
	set.Close()
	if full != nil {
		return full
	}
	return ctx.Err() // fall back to chunking the seed
}

// copyFromSeed chunks the seed with the disk's parameters, and writes each chunk that the disk needs to its first
// offset. A chunk is hashed and written from the same buffer, so concurrent changes to the seed are harmless. If the
// pull clones, it writes nothing and records the chunks' offsets in p.seed, for the pipeline to clone.
func (p *puller) copyFromSeed(ctx context.Context, nodes *spool) error {
	first := idset.New(p.o.TempDir, idsInMemory)
	defer first.Close()

	err := manifest.Walk(ctx, nodes, p.root, func(n int64, leaf *manifest.Leaf) error {
		if err := p.add(span{n, leaf}); err != nil {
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

	var tree *manifest.Builder // computes the seed's root; nil without deltas or if the seed's size is invalid
	if p.deltas != nil {
		tree, _ = manifest.NewBuilder(p.root.Params, p.o.Seed.Size(), func(context.Context, chunk.ID, []byte) error { return nil })
	}

	g, chunkCtx := errgroup.WithContext(ctx)
	var next atomic.Int64
	for range p.o.Workers {
		g.Go(func() error { return p.chunkSeed(chunkCtx, &next, first, tree) })
	}
	if err := g.Wait(); err != nil || tree == nil {
		return err
	}

	root, err := tree.Finish(ctx)
	if err == nil {
		p.deltas.root = root.ID()
	}
	return err
}

// chunkSeed processes spans of the seed until none are left.
func (p *puller) chunkSeed(ctx context.Context, next *atomic.Int64, first *idset.Set, tree *manifest.Builder) error {
	params := p.root.Params
	cutter, err := chunk.NewCutter(params, make([]byte, params.BufferSize()+1<<20))
	if err != nil {
		return err
	}

	size := p.o.Seed.Size()
	span := int64(params.Span)
	for {
		start := (next.Add(1) - 1) * span
		if start >= size {
			return nil
		}

		var leaf manifest.Leaf
		err := cutter.Span(ctx, p.o.Seed, start, min(span, size-start), func(piece chunk.Piece, data []byte) error {
			if piece.Hole {
				leaf.AddHole(uint32(piece.Length))
				return nil
			}
			if p.deltas != nil {
				leaf.AddChunk(chunk.Ref{ID: piece.ID, Length: uint32(piece.Length)})
				if err := p.deltas.base.Offsets.Add(piece.ID, uint64(start+piece.Offset)); err != nil {
					return err
				}
			}
			return p.fromSeed(piece.ID, start+piece.Offset, data, first)
		})

		if err == nil && tree != nil {
			_, _ = tree.AddLeaf(ctx, start/span, &leaf) // on error, the root matches no version and the source guesses the base
		}
		if err != nil {
			return fmt.Errorf("read from seed: %w", err)
		}
		p.report()
	}
}

// fromSeed handles the chunk at offset off of the seed, as copyFromSeed describes. first maps each chunk that the disk
// needs to its first offset.
func (p *puller) fromSeed(id chunk.ID, off int64, data []byte, first *idset.Set) error {
	at, ok, err := first.Get(id)
	if err != nil || !ok {
		return err
	}
	if p.cloneAlign > 0 {
		return p.seed.Add(id, uint64(off))
	}
	if fresh, err := p.done.AddNew(id, at); err != nil || !fresh {
		return err
	}
	p.seeded.Add(int64(len(data)))
	return p.out.write(data, int64(at))
}
