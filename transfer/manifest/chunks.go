package manifest

import (
	"context"

	"loggia/transfer/chunk"
)

// Chunks calls fn for each use of a chunk in the given leaves, in their order. It reads ahead if g is a Prefetcher.
func Chunks(ctx context.Context, g Getter, r Root, leaves []SpanRef, fn func(span int64, ref chunk.Ref)) error {
	children := make([]child, len(leaves))
	for i, ref := range leaves {
		children[i].id = ref.ID
	}
	ahead := newLookahead(g)
	for i, ref := range leaves {
		if err := ctx.Err(); err != nil {
			return err
		}
		ahead.next(ctx, children[i:])
		leaf, err := ReadLeaf(ctx, g, r, ref)
		if err != nil {
			return err
		}
		for _, e := range leaf.Entries {
			if !e.Hole() {
				fn(ref.Span, chunk.Ref(e))
			}
		}
	}
	return nil
}
