package bandwidth

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
	"loggia/transfer/pace"
)

// sendResponses sends a disk to node 3 over several streams until ctx ends, in responses of 4 MiB.
func (r *harness) sendResponses(ctx context.Context, work *sync.WaitGroup, disk gallery.DiskID, c pace.Class, streams int) *sink {
	s := &sink{}
	for range streams {
		work.Go(func() {
			frame := make([]byte, 256<<10)
			for ctx.Err() == nil {
				w, err := r.of(node(1)).Outgoing(ctx, node(3), peer.FrameParams{Disk: disk, Class: c, Sharers: soleSource}, s)
				for n := 0; err == nil && n < 4<<20; n += len(frame) {
					_, err = w.Write(frame)
				}
				if w.Done != nil {
					w.Done()
				}
			}
		})
	}
	return s
}

// Priority and fairness also hold under limits so small that few responses are open at once.
func TestPriorityAndFairnessUnderSmallLimits(t *testing.T) {
	for name, x := range map[string]struct {
		classes       [2]pace.Class
		streams       [2]int
		minSourcePart float64 // minimum share of the second transfer, which starts later
	}{
		"priority": {[2]pace.Class{pace.Low, pace.High}, [2]int{3, 3}, 0.93},
		"fairness": {[2]pace.Class{pace.Normal, pace.Normal}, [2]int{12, 1}, 0.47},
	} {
		for _, limit := range []gallery.Rate{mb, 4 * mb, 20 * mb} {
			t.Run(fmt.Sprintf("%s at %s", name, limit), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := newHarness(t, 1)
					r.limit(gallery.LimitKey{From: "a", To: "b"}, limit)
					ctx, cancel := context.WithCancel(t.Context())
					var work sync.WaitGroup
					one := r.sendResponses(ctx, &work, "one", x.classes[0], x.streams[0])
					time.Sleep(20 * time.Second)
					two := r.sendResponses(ctx, &work, "two", x.classes[1], x.streams[1])
					time.Sleep(10 * time.Second)
					got := rate(one, two)
					if part := got[1] / (got[0] + got[1]); part < x.minSourcePart {
						t.Errorf("the second has %.0f %%, want at least %.0f %%", 100*part, 100*x.minSourcePart)
					}
					cancel()
					work.Wait()
					r.end()
				})
			})
		}
	}
}

// Under a small limit a transfer has two open responses at a time, and a canceled wait leaks no slot.
func TestStreamSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		defer r.end()
		r.limit(gallery.LimitKey{From: "a", To: "b"}, mb)
		open := func(ctx context.Context) (peer.Way, error) {
			return r.of(node(1)).Outgoing(ctx, node(3), peer.FrameParams{Disk: "d", Sharers: soleSource}, &sink{})
		}
		var ways []peer.Way
		for range 2 {
			w, err := open(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			ways = append(ways, w)
		}
		for range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			if _, err := open(ctx); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("a third answer: %v", err)
			}
			cancel()
		}
		ways[0].Done()
		w, err := open(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		w.Done()
		ways[1].Done()
	})
}

func TestMeasurementDoesNotQueueBehindItsDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		defer r.end()
		r.limit(gallery.LimitKey{From: "a", To: "b"}, mb)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, measurement := range []bool{false, false, true} {
			params := peer.FrameParams{Disk: "d", Sharers: soleSource, Measurement: measurement}
			w, err := r.of(node(1)).Outgoing(ctx, node(3), params, &sink{})
			if err != nil {
				t.Fatalf("%+v: %v", params, err)
			}
			defer w.Done()
		}
	})
}
