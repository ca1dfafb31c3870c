package servetest

import (
	"context"
	"encoding/binary"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/intake"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// The shape of a model. Its frames have about as many chunks as real ones.
const (
	ModelFrame = 16              // chunks
	modelSpan  = 64 * ModelFrame // chunks; the rest of a span is a hole
	modelPack  = 16 * ModelFrame // chunks
	modelChunk = 64              // bytes
)

// Model is a scale model of a disk, for tests that need many chunks. Each number stands for the content of a tiny chunk.
type Model []uint64

// NewModel returns a model of n chunks. Models with different names share none.
func NewModel(name uint32, n int) Model {
	m := make(Model, n)
	for i := range m {
		m[i] = uint64(name)<<32 | uint64(i)
	}
	return m
}

// Refs returns the model's chunks.
func (m Model) Refs() []chunk.Ref {
	refs := make([]chunk.Ref, len(m))
	for i := range m {
		refs[i] = chunk.Ref{ID: digest.Of(m[i : i+1].Bytes()), Length: modelChunk}
	}
	return refs
}

// Bytes returns the content of the chunks.
func (m Model) Bytes() (b []byte) {
	for _, n := range m {
		b = append(binary.BigEndian.AppendUint64(b, n), make([]byte, modelChunk-8)...)
	}
	return b
}

// WriteModel stores a model, and makes its segments live. It leaves out the chunks that known has.
// known may be nil.
func (g *Region) WriteModel(m Model, known *repository.View) intake.Result {
	g.t.Helper()
	ctx, params := context.Background(), Params()
	w := g.Writer(known)
	size := int64(len(m)/modelSpan)*int64(params.Span) + int64(len(m)%modelSpan*modelChunk)
	tree, err := manifest.NewBuilder(params, size, w.PutNode)
	g.must(err)

	refs := m.Refs()
	var fresh Model
	var leaves []*manifest.Leaf
	for first := 0; first < len(m); first += modelSpan {
		var leaf manifest.Leaf
		span := refs[first:min(len(m), first+modelSpan)]
		for i, ref := range span {
			leaf.AddChunk(ref)
			has, err := w.Has(ref.ID)
			g.must(err)
			if !has {
				fresh = append(fresh, m[first+i])
			}
		}
		if len(span) == modelSpan {
			leaf.AddHole(uint32(params.Span) - modelSpan*modelChunk)
		}
		_, err := tree.AddLeaf(ctx, int64(first/modelSpan), &leaf)
		g.must(err)
		leaves = append(leaves, &leaf)
	}
	root, err := tree.Finish(ctx)
	g.must(err)

	for first := 0; first < len(fresh); first += ModelFrame {
		some := fresh[first:min(len(fresh), first+ModelFrame)]
		stored, h, err := frame.Encode(nil, some.Bytes(), nil)
		g.must(err)
		g.must(w.Add(ctx, pack.Data, 0, stored, frame.ID(stored), h.Plain, some.Refs()))
		if (first+ModelFrame)%modelPack == 0 && !g.OneModelPack {
			g.must(w.Flush(ctx))
		}
	}
	g.must(w.Flush(ctx))
	result := intake.Result{Root: root.ID(), Table: g.writeTable(w, root, leaves), Size: size}
	g.Finish(w, result)
	return result
}

func (g *Region) writeTable(w *repository.Writer, root manifest.Root, leaves []*manifest.Leaf) chunk.ID {
	ctx, builder := context.Background(), manifest.NewTableBuilder(root, w.PutNode)
	for span, leaf := range leaves {
		frames, err := manifest.NewTableLeaf(leaf, func(ref chunk.Ref) (manifest.Frame, error) {
			loc, _, err := w.Lookup(ref.ID)
			g.must(err)
			refs, err := loc.Chunks()
			return manifest.Frame{ID: loc.FrameID, Stored: loc.FrameStored, Chunks: refs}, err
		})
		g.must(err)
		_, err = builder.AddLeaf(ctx, int64(span), leaf, frames)
		g.must(err)
	}
	table, err := builder.Finish(ctx)
	g.must(err)
	return table.ID()
}
