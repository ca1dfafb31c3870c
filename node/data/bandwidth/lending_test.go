package bandwidth

import (
	"context"
	"io"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
	"loggia/testing/harness/seeded"
	"loggia/transfer/pace"
)

// pairLimit is the limit from region a, which has three nodes, to region b.
const pairLimit = 10 * mb

func newThreeNodes(t *testing.T) *harness {
	r := newHarnessOf(t, []gallery.RegionName{"a", "a", "a", "b"}, 1, 2, 3)
	r.limit(gallery.LimitKey{From: "a", To: "b"}, pairLimit)
	return r
}

// watch samples the sinks until stop is called. It fails the test if any 10 s window exceeds the limit by more than 5%.
func watch(t *testing.T, sinks ...*sink) (stop func()) {
	const step, window = 250 * time.Millisecond, 10 * time.Second
	end, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		var sums []int64
		began := time.Now()
		for tick := time.NewTicker(step); ; {
			sum := int64(0)
			for _, s := range sinks {
				sum += s.n.Load()
			}
			if sums = append(sums, sum); len(sums) > int(window/step) {
				if got := float64(sum-sums[len(sums)-1-int(window/step)]) * 1.03 / window.Seconds(); got > 1.05*pairLimit {
					t.Errorf("after %s: %.0f bytes/s in the last 10 s", time.Since(began), got)
				}
			}
			select {
			case <-tick.C:
			case <-end:
				tick.Stop()
				return
			}
		}
	}()
	return func() { close(end); <-done }
}

func TestIdleNodesLendTheirShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newThreeNodes(t)
		one, stopOne := r.send(1, 4, soleSource)
		time.Sleep(3 * time.Second)
		within(t, "alone", rate(one)[0], pairLimit)
		two, stopTwo := r.send(2, 4, soleSource)
		got := rate(one, two) // includes the moment at which the second starts
		within(t, "the sum while the second begins", got[0]+got[1], pairLimit)
		got = rate(one, two)
		within(t, "the second's part", got[1], pairLimit/2)
		three, stopThree := r.send(3, 4, soleSource)
		got = rate(one, two, three)
		within(t, "the sum while the third begins", got[0]+got[1]+got[2], pairLimit)
		got = rate(one, two, three)
		for i, g := range got {
			within(t, "part of node "+strconv.Itoa(i+1), g, pairLimit/3.)
		}
		stopOne()
		time.Sleep(2 * lenderTTL)
		got = rate(two, three)
		within(t, "the sum of two", got[0]+got[1], pairLimit)
		within(t, "half", got[0], pairLimit/2)
		stopTwo()
		stopThree()
		r.end()
	})
}

// A node that needs less than its share lends the rest, and gets it back when it needs more.
func TestDemandChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newThreeNodes(t)
		r.limit(gallery.LimitKey{FromNode: node(2)}, mb) // node 2 is held back by its own limit
		one, stopOne := r.send(1, 4, soleSource)
		two, stopTwo := r.send(2, 4, soleSource)
		defer watch(t, one, two)()
		time.Sleep(10 * time.Second)
		got := rate(one, two)
		if got[0] < 7.5*mb {
			t.Errorf("beside one that uses a tenth: %.0f and %.0f bytes/s", got[0], got[1])
		}
		within(t, "the node with its own limit", got[1], mb)
		r.limit(gallery.LimitKey{FromNode: node(2)}, 100*mb)
		time.Sleep(5 * time.Second)
		got = rate(one, two)
		within(t, "half each", got[1], pairLimit/2)
		r.limit(gallery.LimitKey{From: "a", To: "b"}, pairLimit/5)
		time.Sleep(time.Second)
		got = rate(one, two)
		within(t, "the sum of a smaller limit", got[0]+got[1], pairLimit/5)
		stopOne()
		stopTwo()
		r.end()
	})
}

// If two nodes peek at a disk and one replicates it, that one has the whole limit within a second.
func TestBriefUseTakesNoShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newThreeNodes(t)
		time.Sleep(300 * time.Millisecond)
		w, err := r.of(node(2)).Outgoing(t.Context(), node(4), peer.FrameParams{Disk: "d", Class: pace.Normal, Sharers: soleSource}, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(make([]byte, 8<<10)); err != nil {
			t.Fatal(err)
		}
		w.Done()
		one, stop := r.send(1, 4, soleSource)
		time.Sleep(time.Second)
		before := one.n.Load()
		time.Sleep(2 * time.Second)
		within(t, "the replicating node", float64(one.n.Load()-before)/2, pairLimit)
		stop()
		r.end()
	})
}

// When the limit rises, a borrower keeps its loans, although its measured usage is from the smaller limit.
func TestLoansSurviveARaisedLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newThreeNodes(t)
		r.limit(gallery.LimitKey{From: "a", To: "b"}, pairLimit/12)
		one, stop := r.send(1, 4, soleSource)
		time.Sleep(5 * time.Second)
		for range 5 {
			time.Sleep(300 * time.Millisecond) // vary the phase between exchanges
			r.limit(gallery.LimitKey{From: "a", To: "b"}, pairLimit)
			before := one.n.Load()
			time.Sleep(3 * time.Second)
			within(t, "the first three seconds", float64(one.n.Load()-before)/3, pairLimit)
			r.limit(gallery.LimitKey{From: "a", To: "b"}, pairLimit/12)
			time.Sleep(10 * time.Second)
		}
		stop()
		r.end()
	})
}

// A node that is partitioned after lending its share has the share back once the loans expire.
func TestPartitionedNodeGetsItsEvenShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newThreeNodes(t)
		one, stopOne := r.send(1, 4, soleSource)
		time.Sleep(5 * time.Second)
		within(t, "alone", rate(one)[0], pairLimit)
		previous := &sink{}
		stop := watch(t, one, previous)
		r.cut(3)
		stopThree := r.into(previous, 3, 4, soleSource)
		time.Sleep(2 * lenderTTL)
		got := rate(one, previous)
		within(t, "the partitioned node", got[1], pairLimit/3.)
		within(t, "the borrower", got[0], pairLimit*2/3.)
		r.heal(3)
		time.Sleep(2 * lenderTTL)
		got = rate(one, previous)
		within(t, "the sum after the partition", got[0]+got[1], pairLimit)
		within(t, "half each", got[1], pairLimit/2)
		stop()
		stopOne()
		stopThree()
		r.end()
	})
}

// Two lenders are partitioned and start sending at once, with or without a restart that forgets their loans.
func TestPartitionedLenders(t *testing.T) {
	for name, again := range map[string]bool{"the same processes": false, "other processes": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newHarnessOf(t, []gallery.RegionName{"a", "a", "a", "b"}, 1)
				r.limit(gallery.LimitKey{From: "a", To: "b"}, pairLimit)
				kill := map[int]func(){2: r.start(2), 3: r.start(3)}
				one, stopOne := r.send(1, 4, soleSource)
				sinks := []*sink{one, {}, {}}
				stop := watch(t, sinks...)
				time.Sleep(20 * time.Second)
				var stops []func()
				for n := 2; n <= 3; n++ {
					r.cut(n)
					if again {
						kill[n]()
						r.start(n)
					}
					stops = append(stops, r.into(sinks[n-1], n, 4, soleSource))
				}
				time.Sleep(2 * lenderTTL)
				for i, g := range rate(sinks...) {
					within(t, "part of node "+strconv.Itoa(i+1), g, pairLimit/3.)
				}
				stop()
				stopOne()
				for _, f := range stops {
					f()
				}
				r.end()
			})
		})
	}
}

// No 10 s window exceeds the limit under random starts, stops, restarts and partitions.
func TestNeverMoreThanTheLimit(t *testing.T) {
	seed := seeded.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		rnd := rand.New(rand.NewPCG(seed, 3))
		r := newHarnessOf(t, []gallery.RegionName{"a", "a", "a", "b"})
		r.limit(gallery.LimitKey{From: "a", To: "b"}, pairLimit)
		var sinks [3]*sink
		var kill, pause [3]func()
		for i := range 3 {
			sinks[i] = &sink{}
			kill[i] = r.start(i + 1)
		}
		stop := watch(t, sinks[:]...)
		for range 200 {
			i := rnd.IntN(3)
			switch rnd.IntN(6) {
			case 0:
				r.cut(i + 1)
			case 1:
				r.heal(i + 1)
			case 2: // restart, which forgets the loans
				if pause[i] != nil {
					pause[i]()
					pause[i] = nil
				}
				kill[i]()
				kill[i] = r.start(i + 1)
			default:
				if pause[i] != nil {
					pause[i]()
					pause[i] = nil
				} else {
					pause[i] = r.into(sinks[i], i+1, 4, soleSource)
				}
			}
			time.Sleep(time.Duration(rnd.IntN(4000)) * time.Millisecond)
		}
		stop()
		for i := range 3 {
			if pause[i] != nil {
				pause[i]()
			}
		}
		r.end()
	})
}

// Inbound limits are shared like outbound ones: an idle node lends its share.
func TestReceiversDivideByDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarnessOf(t, []gallery.RegionName{"a", "b", "b"}, 1, 2, 3)
		r.limit(gallery.LimitKey{To: "b"}, pairLimit)
		var got [2]sink
		ctx, cancel := context.WithCancel(t.Context())
		var work sync.WaitGroup
		take := func(i int) {
			n, end := r.of(node(i + 2)).Begin(node(1))
			out, in := io.Pipe()
			w, err := r.of(node(1)).Outgoing(ctx, node(i+2), peer.FrameParams{Disk: "d", Class: pace.Normal, Sharers: n}, in)
			if err != nil {
				t.Fatal(err)
			}
			work.Go(func() {
				defer end()
				defer in.Close()
				defer w.Done()
				for frame := make([]byte, 64<<10); err == nil && ctx.Err() == nil; {
					_, err = w.Write(frame)
				}
			})
			work.Go(func() {
				defer out.Close()
				body, over := r.of(node(i+2)).Arriving(ctx, node(1), peer.FrameParams{Disk: "d"}, out)
				defer over()
				_, _ = io.Copy(&got[i], body)
			})
		}
		take(0)
		time.Sleep(10 * time.Second)
		within(t, "alone", rate(&got[0])[0], pairLimit)
		take(1)
		stop := watch(t, &got[0], &got[1])
		time.Sleep(10 * time.Second)
		each := rate(&got[0], &got[1])
		within(t, "the sum", each[0]+each[1], pairLimit)
		within(t, "half each", each[1], pairLimit/2)
		stop()
		cancel()
		work.Wait()
		r.end()
	})
}
