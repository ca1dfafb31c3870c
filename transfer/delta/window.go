package delta

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// The limits of a window. They count only spans that differ between the two disks.
const (
	windowChunks = 128 << 10 // per disk; 3 GiB of data at the default chunk size
	windowSpans  = 1024
)

// Disk is a manifest and the source of its nodes.
type Disk struct {
	Nodes manifest.Getter
	Root  manifest.Root
}

// Window is the spans from First up to, but not including, End. Chunks are matched within their window, which bounds
// the memory for disks of any size.
type Window struct{ First, End int64 }

// Windows divides all spans into one or more consecutive windows. It reads no leaves. It returns ErrBase if the disks
// were chunked with different parameters.
func Windows(ctx context.Context, base, target Disk) ([]Window, error) {
	windows := []Window{{0, math.MaxInt64}}
	var chunks, spans int64
	err := changedSpans(ctx, base, target, windows[0], func(span int64, before, after manifest.SpanRef) error {
		n := max(before.Count, after.Count)
		if spans > 0 && chunks+n > windowChunks || spans == windowSpans {
			windows[len(windows)-1].End = span
			windows = append(windows, Window{span, math.MaxInt64})
			chunks = 0
			spans = 0
		}
		chunks = chunks + n
		spans = spans + 1
		return nil
	})
	return windows, err
}

// changedSpans calls fn for each span of w whose leaves differ. A disk that has no leaf there gives the zero SpanRef.
func changedSpans(ctx context.Context, base, target Disk, w Window, fn func(span int64, before, after manifest.SpanRef) error) error {
	if base.Root.Params != target.Root.Params {
		return fmt.Errorf("%w: it was chunked with other parameters", ErrBase)
	}

	leaves := [2]*manifest.Iterator{manifest.Leaves(base.Nodes, base.Root), manifest.Leaves(target.Nodes, target.Root)}
	next := [2]manifest.SpanRef{{Span: -1}, {Span: -1}}
	for span := w.First; ; span++ {
		for i, it := range leaves {
			if next[i].Span >= span {
				continue
			}
			it.SeekSpan(span)
			var err error
			if next[i], err = it.NextRef(ctx); errors.Is(err, io.EOF) {
				next[i].Span = math.MaxInt64
			} else if err != nil {
				return err
			}
		}

		span = min(next[0].Span, next[1].Span)
		if span >= w.End {
			return nil
		}

		var here [2]manifest.SpanRef
		for i, ref := range next {
			if ref.Span == span {
				here[i] = ref
			}
		}
		if here[0].ID != here[1].ID {
			if err := fn(span, here[0], here[1]); err != nil {
				return err
			}
		}
	}
}

// replaced lists, in disk order, the chunks that the base has in the changed spans of w and the target does not.
func replaced(ctx context.Context, base, target Disk, w Window) (refs []chunk.Ref, err error) {
	seen := map[uint32]struct{}{} // keyed by id prefix; a collision only loses a candidate
	visit := func(d Disk, ref manifest.SpanRef, collect bool) error {
		if ref.ID.IsZero() {
			return nil
		}
		leaf, err := manifest.ReadLeaf(ctx, d.Nodes, d.Root, ref)
		if err != nil {
			return err
		}
		for _, e := range leaf.Entries {
			key := binary.LittleEndian.Uint32(e.ID[:])
			if _, ok := seen[key]; ok || e.Hole() || len(seen) == 2*windowChunks {
				continue
			}
			seen[key] = struct{}{}
			if collect && e.Length <= maxBaseBytes && len(refs) < windowChunks {
				refs = append(refs, chunk.Ref{ID: e.ID, Length: e.Length})
			}
		}
		return nil
	}

	err = changedSpans(ctx, base, target, w, func(_ int64, _, after manifest.SpanRef) error {
		return visit(target, after, false)
	})
	if err != nil {
		return nil, err
	}

	err = changedSpans(ctx, base, target, w, func(_ int64, before, _ manifest.SpanRef) error {
		return visit(base, before, true)
	})
	return refs, err
}
