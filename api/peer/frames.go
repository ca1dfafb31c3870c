package peer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/inflight"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
	"loggia/transfer/replicate"
	"loggia/transfer/wire"
)

// UseFrames receives one or more frames. Their bytes and refs are valid until it returns. It may be called
// concurrently.
type UseFrames func(frames []replicate.Arrived) error

// Frames requests chunks of a disk from a node and calls fn for the frames that arrive. They come from the node, or
// directly from its store by presigned URLs. An overloaded node gives a *replicate.Busy.
func (c *Client) Frames(ctx context.Context, node gallery.NodeID, disk gallery.DiskID, pool *buffer.Pool,
	want []chunk.ID, fn UseFrames) ([]chunk.ID, error) {
	return c.frames(ctx, node, FrameParams{Disk: disk}, pool, want, fn)
}

// RepairFrames is like Frames, but the node searches everything that it stores in the disk's deduplication domain.
func (c *Client) RepairFrames(ctx context.Context, node gallery.NodeID, disk gallery.DiskID, pool *buffer.Pool,
	want []chunk.ID, fn UseFrames) ([]chunk.ID, error) {
	return c.frames(ctx, node, FrameParams{Disk: disk, Repair: true}, pool, want, fn)
}

func (c *Client) frames(ctx context.Context, node gallery.NodeID, params FrameParams, pool *buffer.Pool,
	want []chunk.ID, fn UseFrames) ([]chunk.ID, error) {
	room, err := pool.Get(ctx, usualRecord)
	if err != nil {
		return nil, err
	}

	params.Class = classOf(ctx)
	params.Measurement = isMeasurement(ctx)
	params.Sharers = Sharers{Part: Whole, Nodes: 1}
	params.Links = params.Base == nil && !params.Repair && c.unlimited(node) && c.directReads.allowed(node)
	a := &frameRequest{c: c, node: node, pool: pool, room: room, fn: fn, params: params}
	defer func() { a.room.Release() }()
	if c.Limiter != nil {
		var end func()
		a.params.Sharers, end = c.Limiter.Begin(node)
		defer end()
	}

	missing, err := a.send(ctx, want)
	if err != nil || len(a.ranges) == 0 {
		return missing, err
	}

	left := a.ranges
	if c.directReads.begin(node) {
		var failed error
		left, failed, err = a.readRanges(ctx)
		c.directReads.end(node, len(left) == 0 && err == nil, failed)
	}
	if err != nil || len(left) == 0 {
		return missing, err
	}

	// Request the rest through the node.
	a.params.Links = false
	more, err := a.send(ctx, wanted(want, left))
	return append(missing, more...), err
}

// Connections estimates how many connections Frames will use for a node. It is more than 1 if the node's store has been
// read directly, and 0 while it is unknown whether that works.
func (c *Client) Connections(node gallery.NodeID) int {
	switch {
	case !c.unlimited(node):
		return 1
	case c.directReads.known(node):
		return inflight.Usual
	case c.directReads.unknown(node):
		return 0
	}
	return 1
}

// unlimited reports whether no bandwidth limit applies to traffic from a node.
func (c *Client) unlimited(node gallery.NodeID) bool {
	return c.Limiter == nil || c.Limiter.Free(node)
}

// frameRequest is a request for frames, with the state of its responses.
type frameRequest struct {
	c      *Client
	node   gallery.NodeID
	params FrameParams
	pool   *buffer.Pool
	room   *buffer.Buffer // from pool; readRanges may replace it
	fn     UseFrames

	// The ranges to read directly from the node's store.
	store  wire.Store
	ranges []wire.Range
}

// usualRecord is a buffer size that fits the frames of ordinary uploads. A larger frame gets its own allocation.
const usualRecord = 1 << 20

// send sends the request and reads the response. It delivers the frames, and collects presigned ranges for later.
func (a *frameRequest) send(ctx context.Context, want []chunk.ID) (missing []chunk.ID, err error) {
	var body bytes.Buffer
	body.Grow(len(want)*digest.Size + 4<<10)
	w := wire.NewWriter(&body)
	if err := errors.Join(w.Chunks(want), w.End()); err != nil {
		return nil, err
	}
	resp, err := a.c.request(ctx, http.MethodPost, a.node, "/peer/v1/disks/"+string(a.params.Disk)+"/frames",
		body.Bytes(), a.params.header())
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	arriving, done := a.limitRate(ctx, resp.Body)
	defer done()
	missing, err = a.read(countArrivals(ctx, arriving))
	return missing, busy(err)
}

// limitRate applies the bandwidth limits to a response body.
func (a *frameRequest) limitRate(ctx context.Context, body io.Reader) (paced io.Reader, done func()) {
	if a.c.Limiter == nil {
		return body, func() {}
	}
	return a.c.Limiter.Arriving(ctx, a.node, a.params, body)
}

// maxRanges limits the presigned ranges of one response. Each range holds many chunks.
const maxRanges = 1 << 12

// read reads the records of a response, delivers its frames and collects its presigned ranges. It returns the ids of
// the chunks that the node reports as missing.
func (a *frameRequest) read(body io.Reader) (missing []chunk.ID, err error) {
	batch := newFrameBatch(body, a.room.Bytes(), a.fn)
	for {
		rec, err := batch.reader.Next()
		if err != nil { // The frames before the end or a failure are valid.
			if err := batch.deliver(); err != nil {
				return missing, err
			}
		}

		switch {
		case errors.Is(err, io.EOF):
			return missing, nil
		case err != nil:
			return missing, err
		case rec.Kind == wire.KindFrame:
			batch.add(rec)
			// With a delta base, each frame is delivered alone, because the delta policy times each frame and delta.
			if a.params.Base == nil && !batch.due() {
				continue
			}
			if err := batch.deliver(); err != nil {
				return missing, err
			}
		case rec.Kind == wire.KindMissing:
			missing = append(missing, rec.IDs...)
		case rec.Kind == wire.KindStore && a.params.Links && a.store.Origin == "":
			a.store = rec.Store
		case rec.Kind == wire.KindRange && a.store.Origin != "" && len(a.ranges) < maxRanges:
			a.ranges = append(a.ranges, rec.Range)
		default:
			return missing, fmt.Errorf("unexpected %s record in a frame stream", rec.Kind)
		}
	}
}

func wanted(want []chunk.ID, ranges []wire.Range) []chunk.ID {
	held := idmap.Make[bool](len(want))
	for _, x := range ranges {
		wire.AddChunks(held, x.Frames)
	}
	return slices.DeleteFunc(slices.Clone(want), func(id chunk.ID) bool { return !held.Has(id) })
}

type arrivalsKey struct{}

// WithArrivals returns a context whose frame requests call count as their bytes arrive. That shows progress on a slow
// network link, where a whole frame can take a minute. count must be safe for concurrent use.
func WithArrivals(ctx context.Context, count func(bytes int)) context.Context {
	return context.WithValue(ctx, arrivalsKey{}, count)
}

func countArrivals(ctx context.Context, body io.Reader) io.Reader {
	if count, ok := ctx.Value(arrivalsKey{}).(func(int)); ok {
		return &countingReader{Reader: body, count: count, limit: minCountedRead}
	}
	return body
}

// A Read of a chunked HTTP body may block until its buffer is full. Reads are therefore small, unless they return quickly.
const (
	minCountedRead = 4 << 10
	maxCountedRead = 128 << 10
	quickRead      = 100 * time.Millisecond
)

type countingReader struct {
	io.Reader
	count func(int)
	limit int // of the next Read
}

func (r *countingReader) Read(p []byte) (int, error) {
	began := time.Now()
	n, err := r.Reader.Read(p[:min(len(p), r.limit)])
	if time.Since(began) > quickRead {
		r.limit = minCountedRead
	} else if n == r.limit {
		r.limit = min(2*n, maxCountedRead)
	}
	if n > 0 {
		r.count(n)
	}
	return n, err
}
