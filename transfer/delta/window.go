package delta

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"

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

// Window is the spans from First up to, but not including, End. The new chunks of a window share an Index, which
// bounds the memory for disks of any size. Their base chunks may lie outside it.
type Window struct{ First, End int64 }

// Windows divides all spans into one or more consecutive windows. It reads no leaves. It returns ErrBase if the disks
// were chunked with different parameters.
func Windows(ctx context.Context, base, target Disk) ([]Window, error) {
	windows := []Window{{0, math.MaxInt64}}
	var chunks, spans int64
	err := eachSpan(ctx, base, target, windows[0], func(p spanPair) {
		if !p.changed() {
			return
		}
		span, n := p.span, p.chunks()
		if spans > 0 && chunks+n > windowChunks || spans == windowSpans {
			windows[len(windows)-1].End = span
			windows = append(windows, Window{span, math.MaxInt64})
			chunks = 0
			spans = 0
		}
		chunks = chunks + n
		spans = spans + 1
	})
	return windows, err
}

// eachSpan calls fn for each span of w in which one of the disks has a leaf.
func eachSpan(ctx context.Context, base, target Disk, w Window, fn func(spanPair)) error {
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
		fn(spanPair{span, here[0], here[1]})
	}
}
