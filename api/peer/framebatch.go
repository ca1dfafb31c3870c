package peer

import (
	"io"
	"slices"
	"time"

	"loggia/transfer/replicate"
	"loggia/transfer/wire"
)

// maxBatchTime is how long a frameBatch collects frames. If the network link needs longer than that for one frame, the
// frames are delivered one by one.
const maxBatchTime = 20 * time.Millisecond

// frameBatch keeps the frames of a node's response in the request's buffer, so that the receiver can hash several at once.
type frameBatch struct {
	reader *wire.Reader
	fn     UseFrames
	room   []byte
	free   []byte // the part of room that the reader fills next

	frames []replicate.Arrived
	began  time.Time // time of the last delivery; zero at first, so the first frame is delivered alone to measure latency
	err    error     // the error that fn has returned
}

func newFrameBatch(body io.Reader, room []byte, fn UseFrames) *frameBatch {
	b := &frameBatch{
		reader: wire.NewReader(body, room),
		fn:     fn,
		room:   room,
		free:   room,
	}
	b.reader.Grow = func(n int) ([]byte, error) {
		err := b.deliver()
		if n > len(b.free) {
			b.free = make([]byte, n)
		}
		return b.free, err
	}
	return b
}

// add keeps the frame that the reader has just returned.
func (b *frameBatch) add(rec wire.Record) {
	b.frames = append(b.frames, replicate.Arrived{Stored: rec.Data, Refs: slices.Clone(rec.Refs)})
	b.free = b.free[min(wire.FrameSize(len(rec.Refs), len(rec.Data)), len(b.free)):]
	b.reader.SetBuffer(b.free)
}

// due reports whether the frames should be delivered without waiting for another.
func (b *frameBatch) due() bool {
	return len(b.frames) >= maxFrameBatch || time.Since(b.began) >= maxBatchTime
}

// deliver passes the collected frames to fn, if there are any. Afterwards the whole buffer is free. Once fn has failed,
// deliver returns that error.
func (b *frameBatch) deliver() error {
	if len(b.frames) > 0 {
		b.err = b.fn(b.frames)
		b.frames = nil
		b.began = time.Now()
	}
	b.free = b.room
	b.reader.SetBuffer(b.free)
	return b.err
}
