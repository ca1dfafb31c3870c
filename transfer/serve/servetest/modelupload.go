package servetest

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
	"loggia/transfer/wire"
)

// Size returns the length of the disk that Send describes.
func (m Model) Size() int64 {
	return int64((len(m)+uploadSpan-1)/uploadSpan) * int64(chunk.DefaultParams().Span)
}

// uploadSpan is the number of chunks at the start of each span of an uploaded model. The rest is a hole.
const uploadSpan = 2048

// Send passes the model to deliver as the batches of an upload, and returns the root of its manifest.
// The model must have a multiple of 1,024 chunks, so that its holes are aligned.
func (m Model) Send(ctx context.Context, deliver func(batch []byte) error) (chunk.ID, error) {
	params := chunk.DefaultParams()
	tree, err := manifest.NewBuilder(params, m.Size(), func(context.Context, chunk.ID, []byte) error { return nil })
	if err != nil {
		return chunk.ID{}, err
	}
	span := int64(0)
	for some := range slices.Chunk(m, uploadSpan) {
		var batch bytes.Buffer
		w := wire.NewWriter(&batch)
		leaf, err := some.writeFrames(w)
		if err != nil {
			return chunk.ID{}, err
		}
		leaf.AddHole(uint32(params.Span) - uint32(len(some)*modelChunk))
		node, err := leaf.Encode(params, int64(params.Span))
		if err != nil {
			return chunk.ID{}, err
		}
		_, err = tree.AddLeaf(ctx, span, leaf)
		if err := errors.Join(err, w.Leaf(span, node), w.End()); err != nil {
			return chunk.ID{}, err
		}
		if err := deliver(batch.Bytes()); err != nil {
			return chunk.ID{}, err
		}
		span++
	}
	root, err := tree.Finish(ctx)
	return root.ID(), err
}

// writeFrames writes the model's chunks, and returns a leaf that lists them.
func (m Model) writeFrames(w *wire.Writer) (*manifest.Leaf, error) {
	var leaf manifest.Leaf
	for some := range slices.Chunk(m, ModelFrame) {
		refs := some.Refs()
		for _, ref := range refs {
			leaf.AddChunk(ref)
		}
		stored, _, err := frame.Encode(nil, some.Bytes(), nil)
		if err == nil {
			err = w.Frame(refs, stored)
		}
		if err != nil {
			return nil, err
		}
	}
	return &leaf, nil
}
