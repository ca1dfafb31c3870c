package peer

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"loggia/gallery"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
)

// The headers with which a request for frames accepts deltas. A node that does not know them sends frames.
const (
	baseHeader  = "Loggia-Base"
	spansHeader = "Loggia-Spans" // SPAN:COUNT,... for the chunks in the order of the request

	// maxSpanRuns keeps the header short. Further chunks count as part of the last span, which only costs compression.
	maxSpanRuns = 1024
)

// Base names a disk that the receiver has, against which it accepts deltas.
type Base struct {
	Disk  gallery.DiskID
	Spans []int64 // for each wanted chunk, a span of the requested disk that contains it
}

// Deltas is Frames, but accepts deltas. Everything comes through the node, one frame or delta at a time.
func (c *Client) Deltas(ctx context.Context, node gallery.NodeID, disk gallery.DiskID, base Base, pool *buffer.Pool,
	want []chunk.ID, fn UseFrames) ([]chunk.ID, error) {
	return c.frames(ctx, node, FrameParams{Disk: disk, Base: &base}, pool, want, fn)
}

func (b *Base) addTo(h http.Header) {
	if b == nil {
		return
	}
	var runs []string
	for rest := b.Spans; len(rest) > 0; {
		n := slices.IndexFunc(rest, func(span int64) bool { return span != rest[0] })
		if n < 0 || len(runs) == maxSpanRuns-1 {
			n = len(rest)
		}
		runs = append(runs, fmt.Sprintf("%d:%d", rest[0], n))
		rest = rest[n:]
	}
	h.Set(baseHeader, string(b.Disk))
	h.Set(spansHeader, strings.Join(runs, ","))
}

// readBase returns nil if the request names no base, or if its spans do not describe exactly the wanted chunks.
func readBase(h http.Header, wanted int) *Base {
	b := &Base{Disk: gallery.DiskID(h.Get(baseHeader))}
	if b.Disk == "" {
		return nil
	}
	for run := range strings.SplitSeq(h.Get(spansHeader), ",") {
		first, second, _ := strings.Cut(run, ":")
		span, spanErr := strconv.ParseUint(first, 10, 62)
		count, countErr := strconv.ParseUint(second, 10, 31)
		if spanErr != nil || countErr != nil || int(count) > wanted-len(b.Spans) {
			return nil
		}
		b.Spans = append(b.Spans, slices.Repeat([]int64{int64(span)}, int(count))...)
	}
	if len(b.Spans) != wanted {
		return nil
	}
	return b
}
