package bundle

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
	"loggia/transfer/pull"
)

// Tree implements pull.Source.
func (d *Disk) Tree(ctx context.Context) (pull.NodeReader, error) {
	errStopped := errors.New("stopped")
	next, stop := iter.Pull2(func(yield func([]byte, error) bool) {
		err := manifest.Nodes(ctx, diskNodes{d}, d.root, func(_ chunk.ID, node []byte) error {
			if !yield(node, nil) {
				return errStopped
			}
			return nil
		})
		if err != nil && err != errStopped {
			yield(nil, err)
		}
	})
	return nodeIterator{next, stop}, nil
}

type nodeIterator struct {
	next func() ([]byte, error, bool)
	stop func()
}

func (it nodeIterator) Next() ([]byte, error) {
	if node, err, ok := it.next(); ok {
		return node, err
	}
	return nil, io.EOF
}

func (it nodeIterator) Close() error {
	it.stop()
	return nil
}

// Fetch implements pull.Source, with uncompressed frames.
func (d *Disk) Fetch(ctx context.Context, want []pull.Want, _ bool, fn func(stored []byte, refs []chunk.Ref) error) error {
	var plain, stored []byte
	for _, w := range want {
		refs, err := d.refsOf(ctx, w)
		if err != nil {
			return err
		}
		for len(refs) > 0 {
			n := 1
			size := int(refs[0].Length)
			for ; n < len(refs) && size+int(refs[n].Length) <= recordPlain; n++ {
				size += int(refs[n].Length)
			}
			plain = slices.Grow(plain[:0], size)[:size]
			if err := errors.Join(ctx.Err(), d.readChunks(ctx, refs[:n], plain)); err != nil {
				return err
			}
			if stored, _, err = frame.Encode(stored[:0], plain, nil); err != nil {
				return err
			}
			if err := fn(stored, refs[:n]); err != nil {
				return err
			}
			refs = refs[n:]
		}
	}
	return nil
}

// refsOf looks up the lengths of the wanted chunks in the manifest. It fails for a chunk that is not in the span.
func (d *Disk) refsOf(ctx context.Context, w pull.Want) ([]chunk.Ref, error) {
	extents, err := d.extents(ctx, w.Span)
	if err != nil {
		return nil, err
	}
	lengths := make(map[chunk.ID]uint32, len(extents))
	for _, e := range extents {
		lengths[e.ID] = e.Length
	}
	refs := make([]chunk.Ref, len(w.IDs))
	for i, id := range w.IDs {
		refs[i] = (chunk.Ref{ID: id, Length: lengths[id]})
		if refs[i].Length == 0 {
			return nil, fmt.Errorf("span %d has no chunk %s", w.Span, id.Short())
		}
	}
	return refs, nil
}
