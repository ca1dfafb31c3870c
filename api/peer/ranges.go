package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"loggia/internal/digest"
	"loggia/internal/inflight"
	"loggia/internal/ranged"
	"loggia/transfer/replicate"
	"loggia/transfer/wire"
)

const (
	// maxFrameBatch is how many frames are delivered at once, so that the receiver can hash them together (ADR 32).
	maxFrameBatch = 32

	// A response of more than longResponse bytes is a replication's only request to its source, so its ranges get a window.
	// For shorter ones, the replication sizes the number of requests instead.
	longResponse = 16 << 20
	// With at most fewCores cores, hashing is a large part of the time of a long response; see planReaders.
	fewCores = 4
)

// errLimited stops direct reads when a bandwidth limit is set, because only the nodes enforce limits.
var errLimited = errors.New("a bandwidth limit now applies to this transfer")

// rangeReader reads the presigned ranges of one response.
type rangeReader struct {
	*frameRequest
	from *ranged.Client
	ends time.Time // expiry of the URLs

	link   *inflight.Path // nil keeps the number of readers at floor
	floor  int
	others sync.WaitGroup // the readers other than the caller

	mu     sync.Mutex
	extra  int                     // guarded by mu; readers beyond the floor
	next   int                     // guarded by mu; the first range that is not started
	cancel context.CancelCauseFunc // cancels all reads
	idle   context.CancelFunc      // cancels the waits for buffers once no range is left
	ended  bool                    // guarded by mu; reading was stopped early
	failed error                   // guarded by mu; the store's error, or nil after errLimited
	own    error                   // guarded by mu; the error of the UseFrames function
}

// readRanges reads the presigned ranges and returns those that remain unread. failed is the store's error, if any. own
// is an error of the UseFrames function or of ctx.
func (a *frameRequest) readRanges(ctx context.Context) (left []wire.Range, failed, own error) {
	store, err := a.c.directReads.stores.Of(a.store.Origin, a.store.CA, false)
	if err != nil {
		return a.ranges, err, nil
	}

	f := &rangeReader{frameRequest: a, from: store, floor: 1, ends: time.Now().Add(a.store.Life)}
	reading, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	waiting, idle := context.WithCancel(reading)
	defer idle()
	f.cancel = cancel
	f.idle = idle

	if a.c.directReads.known(a.node) {
		f.floor, f.link = a.planReaders()
	}
	for range min(f.floor, len(a.ranges)) - 1 {
		f.others.Go(func() { f.readInParallel(reading, waiting) })
	}
	f.read(reading, a.room.Bytes(), false)
	f.others.Wait()

	if ctx.Err() != nil {
		return nil, nil, context.Cause(ctx)
	}
	for _, x := range a.ranges {
		if len(x.Frames) > 0 {
			left = append(left, x)
		}
	}
	return left, f.failed, f.own
}

// planReaders returns how many readers start, each with a buffer as large as a.room, and the link that may add more.
//
// The frames that fit in a buffer of the usual size fill only 3 of the 8 lanes that SHA-256 hashes in parallel. With few
// cores, planReaders therefore divides the same memory into half as many buffers, and replaces a.room.
func (a *frameRequest) planReaders() (floor int, link *inflight.Path) {
	var size int64
	for _, x := range a.ranges {
		size += x.Length()
	}
	floor = inflight.Usual
	if size <= longResponse {
		return floor, nil
	}

	if a.c.Budget.Cores() <= fewCores && digest.Kernel().Lanes > 2 {
		larger := a.pool.Try(2 * usualRecord)
		if larger == nil {
			return floor, nil // there is no memory for more readers either
		}
		a.room.Release()
		a.room = larger
		floor /= 2
	}
	return floor, a.c.directReads.link(a.node, a.c.Budget, floor)
}

// resize starts the readers that the window allows and the pool has spare memory for. It returns false if the caller is
// an extra reader for which the window has become too narrow.
func (f *rangeReader) resize(ctx context.Context, extra bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if extra && f.floor+f.extra > f.link.Requests(f.floor) {
		f.extra--
		return false
	}
	for left := len(f.ranges) - f.next; left > 1 && f.link.Admits(f.floor, f.floor+f.extra); left-- {
		room := f.pool.TryExtra(len(f.room.Bytes()))
		if room == nil {
			break
		}
		f.extra++
		f.others.Go(func() {
			defer room.Release()
			f.read(ctx, room.Bytes(), true)
		})
	}
	return true
}

// readInParallel waits for a buffer and then reads ranges too. The other readers do not wait for it.
func (f *rangeReader) readInParallel(reading, waiting context.Context) {
	room, err := f.pool.Get(waiting, len(f.room.Bytes()))
	if err != nil {
		return
	}
	defer room.Release()
	f.read(reading, room.Bytes(), false)
}

// read reads ranges until none is left or reading is stopped. extra is true for a reader beyond the floor.
func (f *rangeReader) read(ctx context.Context, room []byte, extra bool) {
	most := 1 // The first frame is delivered alone, to measure the store's latency and test that it is readable.
	for f.resize(ctx, extra) {
		x := f.nextRange(ctx)
		if x == nil {
			return
		}
		if own, failed := f.readRange(ctx, x, room, most); own != nil || failed != nil {
			f.stop(own, failed)
			return
		}
		most = maxFrameBatch
	}
}

// nextRange returns a range that is not started, or nil if there is none or the URLs have expired.
func (f *rangeReader) nextRange(ctx context.Context) *wire.Range {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.next == len(f.ranges) || ctx.Err() != nil || time.Now().After(f.ends) {
		f.idle()
		return nil
	}
	f.next++
	return &f.ranges[f.next-1]
}

// stop cancels all reads. Only the first error is kept, since the others are its consequences.
func (f *rangeReader) stop(own, failed error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended {
		return
	}
	f.ended = true
	f.own = own
	if !errors.Is(failed, errLimited) {
		f.failed = failed
	}
	f.cancel(nil)
}

// readRange reads a range in batches of frames, and leaves the unread frames in x. Corrupt data counts as a failure of
// the store. The whole batch with the corrupt frame then stays in x, so some good frames may be delivered twice.
func (f *rangeReader) readRange(ctx context.Context, x *wire.Range, room []byte, most int) (own, failed error) {
	measured := f.link.Begin()
	defer measured.End()
	body, err := f.from.Get(ctx, x.Path, x.Offset, x.Length())
	if err != nil {
		return nil, err
	}
	defer body.Close()
	arriving, done := f.limitRate(ctx, countArrivals(ctx, body))
	defer done()

	for len(x.Frames) > 0 {
		n, size := fit(x.Frames, most, len(room))
		in := room
		if size > len(in) {
			in = make([]byte, size) // one oversized frame, of at most wire.MaxRecord bytes
		}

		if !f.c.unlimited(f.node) {
			return nil, errLimited
		}
		got, broke := io.ReadFull(arriving, in[:size])
		measured.Add(got)
		frames := completeFrames(x.Frames[:n], in[:got])
		if len(frames) > 0 {
			if err := f.fn(frames); errors.Is(err, replicate.ErrCorrupt) {
				return nil, fmt.Errorf("direct read from the source store: %w", err)
			} else if err != nil {
				return err, nil
			}
		}

		for _, frame := range frames {
			f.c.directReads.received(f.node, len(frame.Stored))
		}
		x.Frames = x.Frames[len(frames):]
		if broke != nil {
			return nil, broke
		}
		most = maxFrameBatch
	}
	return nil, nil
}

// fit returns the number and total size of the leading frames that fit in room bytes. The number does not exceed most.
// It is at least 1, even if the first frame does not fit.
func fit(frames []wire.RangeFrame, most, room int) (n, size int) {
	n = 1
	size = int(frames[0].Stored)
	for n < min(most, len(frames)) && size+int(frames[n].Stored) <= room {
		size += int(frames[n].Stored)
		n++
	}
	return n, size
}

func completeFrames(frames []wire.RangeFrame, b []byte) []replicate.Arrived {
	out := make([]replicate.Arrived, 0, len(frames))
	for _, f := range frames {
		if int(f.Stored) > len(b) {
			break
		}
		out = append(out, replicate.Arrived{Stored: b[:f.Stored:f.Stored], Refs: f.Refs})
		b = b[f.Stored:]
	}
	return out
}
