//go:build full

package replicate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/transfer/serve/servetest"
)

// largeSwarmOf returns an ordered swarm whose disk has 32 small pieces, on links that take 20 s for one copy.
// With so few pieces each hop takes much of that time, so the limits on durations are far above those of real disks.
func largeSwarmOf(t *testing.T, targets int) *swarm {
	p, r := servetest.Params(), servetest.Random(t)
	disk := make(servetest.Disk, 32*p.Span)
	for span := range slices.Chunk(disk, int(p.Span)) {
		copy(span, servetest.Solid(r, 256<<10))
	}
	s := swarmOf(t, disk, p, targets)
	s.ordered = true
	for _, x := range s.sites {
		x.up.rate = float64(s.v.Stored) / copyTime.Seconds()
		x.down.rate = x.up.rate
	}
	return s
}

const copyTime = 20 * time.Second

// outcome describes the runs of some sites.
type outcome struct {
	originCopies float64
	duration     float64 // of the longest run, in copyTime
	mostCopies   float64 // most copies that one site has sent
	mostPeers    int     // most sites that one site has contacted
	mostPolls    int64
	originUsers  int
}

// start runs the sites in order, 10 ms apart, and stops each victim after its lifetime.
func (s *swarm) start(sites []*site, lifetime map[*site]time.Duration) outcome {
	var work sync.WaitGroup
	for _, x := range sites {
		work.Go(func() {
			life, victim := lifetime[x]
			if !victim {
				life = time.Hour
			}
			ctx, cancel := context.WithTimeout(s.t.Context(), life)
			defer cancel()
			err := s.copy(ctx, x)
			if victim && errors.Is(err, context.DeadlineExceeded) {
				x.dead.Store(true) // the other sites are not notified
			} else if err != nil {
				s.t.Errorf("%s: %v", x.name, err)
			}
		})
		pause(s.t.Context(), nil, 10*time.Millisecond)
	}
	work.Wait()
	copies := func(x *site) float64 { return float64(x.up.sum.Load()) / float64(s.v.Stored) }
	o := outcome{originCopies: copies(s.sites[0])}
	for _, x := range sites {
		if _, victim := lifetime[x]; victim {
			continue
		}
		o.duration = max(o.duration, x.ended.Sub(x.began).Seconds()/copyTime.Seconds())
		o.mostCopies, o.mostPeers = max(o.mostCopies, copies(x)), max(o.mostPeers, len(x.peers))
		o.mostPolls = max(o.mostPolls, x.polls.Load())
		if x.peers[s.sites[0]] {
			o.originUsers++
		}
	}
	s.t.Logf("%+v", o)
	s.settle(sites[len(sites)-1])
	return o
}

func TestLargeSwarmIsBounded(t *testing.T) {
	for _, n := range []int{9, 99} {
		t.Run(fmt.Sprint(n, " regions"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := largeSwarmOf(t, n)
				o := s.start(s.sites[1:], nil)
				if o.originCopies > 1.7 || o.originUsers > coreSize {
					t.Errorf("the origin sent %.2f copies to %d regions", o.originCopies, o.originUsers)
				}
				if o.mostPeers > 2*coreSize || o.mostPolls > 400 || o.mostCopies > maxUpstream || o.duration > 6 {
					t.Errorf("want at most %d peers, 400 polls and 6 copies per region, in 6 times one copy's time", 2*coreSize)
				}
			})
		})
	}
}

func TestLargeSwarmWithFaults(t *testing.T) {
	lifetimes := func(life time.Duration, victims []*site) map[*site]time.Duration {
		out := map[*site]time.Duration{}
		for _, x := range victims {
			out[x] = life
		}
		return out
	}
	for _, c := range []struct {
		name             string
		copies, duration float64
		run              func(s *swarm, targets []*site) outcome
	}{
		{"the core dies", 2.6, 10, func(s *swarm, targets []*site) outcome {
			return s.start(targets, lifetimes(copyTime/2, targets[:coreSize]))
		}},
		{"every third region dies", 2, 6, func(s *swarm, targets []*site) outcome {
			var victims []*site
			for group := range slices.Chunk(targets, 3) {
				victims = append(victims, group[0])
			}
			return s.start(targets, lifetimes(copyTime/2, victims))
		}},
		{"every second region is slow", 2, 12, func(s *swarm, targets []*site) outcome {
			var slow []*site
			for pair := range slices.Chunk(targets, 2) {
				pair[0].up.rate /= 10
				pair[0].down.rate /= 10
				slow = append(slow, pair[0])
			}
			return s.start(targets, lifetimes(12*copyTime, slow))
		}},
		{"the origin is slow", 2.4, 20, func(s *swarm, targets []*site) outcome {
			s.sites[0].up.rate /= 8
			return s.start(targets, nil)
		}},
		{"the first regions never start", 1.6, 4, func(s *swarm, targets []*site) outcome {
			return s.start(targets[coreSize:], nil)
		}},
		{"one region reaches only the origin", 2.6, 12, func(s *swarm, targets []*site) outcome {
			targets[len(targets)-1].hidden = true
			return s.start(targets, nil)
		}},
		{"half of the regions come later", 1.6, 4, func(s *swarm, targets []*site) outcome {
			s.start(targets[:len(targets)/2], nil)
			return s.start(targets[len(targets)/2:], nil)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := largeSwarmOf(t, 24)
				if o := c.run(s, s.sites[1:]); o.originCopies > c.copies || o.duration > c.duration {
					t.Errorf("want at most %.1f copies from the origin, in %.1f times one copy's time", c.copies, c.duration)
				}
			})
		})
	}
}

// While some node runs an earlier release, no run has an Order, and all regions share the work as that release expects.
func TestLargeSwarmWithoutOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := largeSwarmOf(t, 12)
		s.ordered = false
		if o := s.start(s.sites[1:], nil); o.originCopies > 1.5 || o.mostPeers != 12 {
			t.Errorf("want at most 1.5 copies from the origin, and 12 peers")
		}
	})
}
