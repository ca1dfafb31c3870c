package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"loggia/internal/ranged"
	"loggia/transfer/replicate"
	"loggia/transfer/wire"
)

const (
	// hands is how many ranges of an answer are read at once, from a store that was read before.
	hands = 4
	// mostTogether is how many frames of a range are shown at once. Two are hashed in the time of one (docs/adr/0032); the more there are,
	// the less often one is left over.
	mostTogether = 8
)

// errLimited: a limit came while ranges were read. What is under it goes through the nodes, who hold to it.
var errLimited = errors.New("a bandwidth limit now applies to this transfer")

// following is the ranges of an answer while they are read.
type following struct {
	*asking
	from *ranged.Client
	ends time.Time // of the links' life

	mu     sync.Mutex
	next   int                     // guarded by mu; the first range that nobody reads
	over   context.CancelCauseFunc // ends all reading
	idle   context.CancelFunc      // ends waiting for memory to read in: no range is left
	ended  bool                    // guarded by mu; before its time, for one of these reasons:
	failed error                   // guarded by mu; the store's fault; nil: a limit came
	own    error                   // guarded by mu; an error of the frames' user
}

// follow reads the ranges. It returns what is left of them where the store fails, and why, or where a limit came; own is an error
// of the frames' user, or of ctx.
func (a *asking) follow(ctx context.Context) (left []wire.Range, failed, own error) {
	store, err := a.c.past.stores.Of(a.store.Origin, a.store.CA, false)
	if err != nil {
		return a.ranges, err, nil
	}
	f := &following{asking: a, from: store, ends: time.Now().Add(a.store.Life)}
	reading, over := context.WithCancelCause(ctx)
	defer over(nil)
	waiting, idle := context.WithCancel(reading)
	defer idle()
	f.over, f.idle = over, idle
	var others sync.WaitGroup
	if a.c.past.known(a.node) {
		for range min(hands, len(a.ranges)) - 1 {
			others.Go(func() { f.help(reading, waiting) })
		}
	}
	f.read(reading, a.room)
	others.Wait()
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

// help reads ranges beside the others as soon as there is memory for it: they wait for nobody.
func (f *following) help(reading, waiting context.Context) {
	room, err := f.pool.Get(waiting, usualRecord)
	if err != nil {
		return
	}
	defer room.Release()
	f.read(reading, room.Bytes())
}

// read reads one range after the other until none is left, or reading is over.
func (f *following) read(ctx context.Context, room []byte) {
	most := 1 // The first frame tells how far the store is, and whether it can be read at all.
	for x := f.take(ctx); x != nil; x = f.take(ctx) {
		if own, failed := f.through(ctx, x, room, most); own != nil || failed != nil {
			f.end(own, failed)
			return
		}
		most = mostTogether
	}
}

// take returns a range that nobody has read; nil: there is none, or its link has no life any more.
func (f *following) take(ctx context.Context) *wire.Range {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.next == len(f.ranges) || ctx.Err() != nil || time.Now().After(f.ends) {
		f.idle()
		return nil
	}
	f.next++
	return &f.ranges[f.next-1]
}

// end ends all reading. What the others hear of it is no news.
func (f *following) end(own, failed error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended {
		return
	}
	f.ended, f.own = true, own
	if !errors.Is(failed, errLimited) {
		f.failed = failed
	}
	f.over(nil)
}

// through reads one range, some frames at a time, and leaves in it what has not come. Wrong bytes are the store's fault: all frames that were shown together with
// them are left, and those of them that were kept come once more.
func (f *following) through(ctx context.Context, x *wire.Range, room []byte, most int) (own, failed error) {
	body, err := f.from.Get(ctx, x.Path, x.Offset, x.Length())
	if err != nil {
		return nil, err
	}
	defer body.Close()
	arriving, done := f.arriving(ctx, body)
	defer done()
	for len(x.Frames) > 0 {
		n, size := fit(x.Frames, most, len(room))
		in := room
		if size > len(in) {
			in = make([]byte, size) // of one frame: at most wire.MaxRecord
		}
		if !f.c.free(f.node) {
			return nil, errLimited
		}
		got, broke := io.ReadFull(arriving, in[:size])
		frames := cut(x.Frames[:n], in[:got])
		if len(frames) > 0 {
			if err := f.fn(frames); errors.Is(err, replicate.ErrCorrupt) {
				return nil, fmt.Errorf("direct read from the source store: %w", err)
			} else if err != nil {
				return err, nil
			}
		}
		for _, frame := range frames {
			f.c.past.came(f.node, len(frame.Stored))
		}
		x.Frames = x.Frames[len(frames):]
		if broke != nil {
			return nil, broke
		}
		most = mostTogether
	}
	return nil, nil
}

// fit returns how many of the frames, the first at least and most at most, are read into a room of so many bytes, and the bytes that they have.
func fit(frames []wire.RangeFrame, most, room int) (n, size int) {
	n, size = 1, int(frames[0].Stored)
	for n < min(most, len(frames)) && size+int(frames[n].Stored) <= room {
		size += int(frames[n].Stored)
		n++
	}
	return n, size
}

// cut returns the frames that are whole in bytes that have come of them.
func cut(frames []wire.RangeFrame, b []byte) []replicate.Arrived {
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
