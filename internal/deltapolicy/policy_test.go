package deltapolicy

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

const (
	frameBytes = 200_000
	slow, fast = 2_500_000, 100_000_000 // bytes per second
)

// transfer receives one frame or delta after another.
type transfer struct {
	*Policy
	rate     int
	saved    int           // by each delta
	handling time.Duration // of each frame
}

// run returns the share of the requests that asked for deltas.
func (x transfer) run(d time.Duration) float64 {
	var all, deltas float64
	for end := time.Now().Add(d); time.Now().Before(end); all++ {
		_, r := x.Begin(context.Background())
		saved := 0
		if r.Deltas {
			deltas, saved = deltas+1, x.saved
		}
		<-time.After(frameBytes * time.Second / time.Duration(x.rate))
		_ = r.Receive(frameBytes, func() (int, error) {
			<-time.After(x.handling)
			return saved, nil
		})
		r.End()
	}
	return deltas / all
}

func TestChoice(t *testing.T) {
	for _, c := range []struct {
		name        string
		transfer    transfer
		least, most float64
	}{
		{"slow link", transfer{New(false), slow, frameBytes, 0}, 0.98, 1},
		{"fast link", transfer{New(false), fast, frameBytes, 0}, 0, 0},
		{"fast link, slow receiver", transfer{New(false), fast, frameBytes, time.Second}, 0, 0},
		{"fast link, forced", transfer{New(true), fast, frameBytes, 0}, 1, 1},
		{"the sender sends only frames", transfer{New(false), slow, 0, 0}, 0.1, 0.3},
		{"undecodable deltas, forced", transfer{New(true), slow, -frameBytes, 0}, 0, 0.01},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if share := c.transfer.run(4 * time.Minute); share < c.least || share > c.most {
					t.Errorf("%.3f of the requests asked for deltas, want %v to %v", share, c.least, c.most)
				}
			})
		})
	}
}

func TestFollowsTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(false)
		transfer{p, fast, frameBytes, 0}.run(10 * time.Second)
		waiting, r := p.Begin(t.Context())
		transfer{p, slow, frameBytes, 0}.run(15 * time.Second)
		if r.End(); !p.Deltas() || !errors.Is(context.Cause(waiting), ErrSwitched) {
			t.Errorf("after the link became slow: deltas %t, open request: %v", p.Deltas(), context.Cause(waiting))
		}
		transfer{p, fast, frameBytes, 0}.run(70 * time.Second)
		if p.Deltas() {
			t.Error("still deltas after the link became fast")
		}
	})
}
