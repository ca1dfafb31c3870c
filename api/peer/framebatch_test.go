package peer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/budget"
	"loggia/internal/digest"
	"loggia/internal/inflight"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/replicate"
	"loggia/transfer/wire"
)

// frameStream returns a response with frames of these sizes. Frame i consists of the byte i, and its chunk has the length i.
func frameStream(t *testing.T, sizes ...int) []byte {
	var stream bytes.Buffer
	w := wire.NewWriter(&stream)
	for i, size := range sizes {
		if err := w.Frame([]chunk.Ref{{Length: uint32(i)}}, bytes.Repeat([]byte{byte(i)}, size)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.End(); err != nil {
		t.Fatal(err)
	}
	return stream.Bytes()
}

type delayedReader struct {
	io.Reader
	delay time.Duration
}

func (r delayedReader) Read(p []byte) (int, error) {
	time.Sleep(r.delay)
	return r.Reader.Read(p)
}

func TestFramesOfAResponseAreBatched(t *testing.T) {
	const third = usualRecord/3 - 100
	small := slices.Repeat([]int{100}, 4)
	for name, c := range map[string]struct {
		sizes   []int
		delay   time.Duration
		base    *Base
		cut     int
		batches []int
		err     error
	}{
		"full buffer":  {sizes: slices.Repeat([]int{third}, 8), batches: []int{1, 3, 3, 1}},
		"large frame":  {sizes: []int{9, 9, 2 * usualRecord, 9, 9}, batches: []int{1, 1, 1, 2}},
		"many frames":  {sizes: slices.Repeat([]int{9}, maxFrameBatch+3), batches: []int{1, maxFrameBatch, 2}},
		"slow link":    {sizes: small, delay: maxBatchTime, batches: []int{1, 1, 1, 1}},
		"deltas":       {sizes: small, base: &Base{}, batches: []int{1, 1, 1, 1}},
		"broken reply": {sizes: small, cut: 50, batches: []int{1, 2}, err: wire.ErrTruncated},
	} {
		synctest.Test(t, func(t *testing.T) {
			var batches []int
			next := 0
			a := &frameRequest{room: buffer.New(0).Try(usualRecord), params: FrameParams{Base: c.base}}
			a.fn = func(frames []replicate.Arrived) error {
				batches = append(batches, len(frames))
				for _, f := range frames {
					if f.Refs[0].Length != uint32(next) || !bytes.Equal(f.Stored, bytes.Repeat([]byte{byte(next)}, c.sizes[next])) {
						t.Errorf("%s: frame %d was overwritten", name, next)
					}
					next++
				}
				return nil
			}
			stream := frameStream(t, c.sizes...)
			_, err := a.read(delayedReader{bytes.NewReader(stream[:len(stream)-c.cut]), c.delay})
			if !slices.Equal(batches, c.batches) || !errors.Is(err, c.err) {
				t.Errorf("%s: got batches of %v and %v, want %v and %v", name, batches, err, c.batches, c.err)
			}
		})
	}
}

// A store's error can wrap io.EOF, which must not pass for the end of the response.
func TestTheFailureOfABatchIsReturned(t *testing.T) {
	failure := fmt.Errorf("store frame: %w", io.EOF)
	for failAt := range 3 { // the first frame, a full buffer and the end
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			a := &frameRequest{room: buffer.New(0).Try(usualRecord)}
			a.fn = func([]replicate.Arrived) error {
				calls++
				if calls > failAt {
					return failure
				}
				return nil
			}
			_, err := a.read(bytes.NewReader(frameStream(t, 9, usualRecord/2, usualRecord/2)))
			if !errors.Is(err, failure) || calls != failAt+1 {
				t.Errorf("batch %d failed: got %v after %d batches", failAt, err, calls)
			}
		})
	}
}

func TestLargerBuffersReplaceReadersOnlyWhereCPUTimeIsTheLimit(t *testing.T) {
	for _, c := range []struct {
		cores  int
		size   uint32
		budget int64
		larger bool
	}{
		{fewCores, longResponse + 1, 16 << 20, digest.Kernel().Lanes == 8},
		{fewCores + 1, longResponse + 1, 16 << 20, false},
		{fewCores, longResponse, 16 << 20, false},
		{fewCores, longResponse + 1, 2 << 20, false},
	} {
		a := &frameRequest{pool: buffer.New(c.budget), ranges: []wire.Range{{Frames: []wire.RangeFrame{{Stored: c.size}}}}}
		a.room = a.pool.Try(usualRecord)
		a.c = NewClient(nil)
		a.c.Budget = budget.New(budget.Limits{Cores: c.cores})
		a.c.directReads.begin(a.node)
		readers, _ := a.planReaders()
		if larger := readers < inflight.Usual; larger != c.larger || int64(readers)*a.pool.Lent() != inflight.Usual*usualRecord {
			t.Errorf("%+v: got %d readers with %d bytes each", c, readers, a.pool.Lent())
		}
	}
}
