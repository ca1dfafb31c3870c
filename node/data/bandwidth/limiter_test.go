package bandwidth

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/nodetest"
	"loggia/transfer/pace"
)

const mb = 1_000_000

// soleSource is the division that a receiver sends to its only source.
var soleSource = peer.Sharers{Part: peer.Whole, Nodes: 1}

func node(n int) gallery.NodeID {
	return gallery.NodeID(fmt.Sprintf("00000000-0000-4000-8000-%012d", n))
}

// harness is a cluster state and the limiters of its nodes. By default nodes 1 and 2 are in region a, 3 and 4 in b, and 5
// in c.
type harness struct {
	t     *testing.T
	state *state.State
	mu    sync.Mutex
	index uint64
	nodes map[gallery.NodeID]*Limiter
	away  sync.Map // partitioned nodes
	work  sync.WaitGroup
	ctx   context.Context
	end   func()
}

func newHarness(t *testing.T, running ...int) *harness {
	return newHarnessOf(t, []gallery.RegionName{"a", "a", "b", "b", "c"}, running...)
}

func newHarnessOf(t *testing.T, regions []gallery.RegionName, running ...int) *harness {
	r := &harness{t: t, state: state.New(), nodes: map[gallery.NodeID]*Limiter{}}
	for n, region := range regions {
		r.put(func(tx *state.Tx) { state.Put(tx, &gallery.Node{ID: node(n + 1), Region: region}) })
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.ctx, r.end = ctx, func() { cancel(); r.work.Wait() }
	for _, n := range running {
		r.start(n)
	}
	return r
}

// start starts or restarts a node's limiter.
func (r *harness) start(n int) (stop func()) {
	id := node(n)
	ctx, cancel := context.WithCancel(r.ctx)
	s := New(Options{Self: id, Region: r.state.View().Node(id).Region, State: nodetest.State(r.state.View),
		Peers: wire{r, id}, Clock: steady.System{}, Log: slog.New(slog.DiscardHandler)})
	r.mu.Lock()
	r.nodes[id] = s
	r.mu.Unlock()
	done := make(chan struct{})
	r.work.Go(func() {
		defer close(done)
		if err := s.Run(ctx); err != nil {
			r.t.Error(err)
		}
	})
	return func() { cancel(); <-done }
}

// of returns a node's limiter, or nil if it was never started.
func (r *harness) of(id gallery.NodeID) *Limiter {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nodes[id]
}

func (r *harness) cut(n int)  { r.away.Store(node(n), true) }
func (r *harness) heal(n int) { r.away.Delete(node(n)) }

func (r *harness) put(fn func(*state.Tx)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.index++
	tx := r.state.Begin(r.index, 1, time.Time{})
	fn(tx)
	if err := tx.Commit(); err != nil {
		r.t.Error(err)
	}
}

func (r *harness) limit(k gallery.LimitKey, rate gallery.Rate) {
	r.put(func(tx *state.Tx) { state.Put(tx, &gallery.Limit{Key: k, Rate: rate}) })
	synctest.Wait()
}

// wire connects the nodes in memory.
type wire struct {
	r    *harness
	from gallery.NodeID
}

// Shares implements Peers. A lost request blocks until ctx ends.
func (w wire) Shares(ctx context.Context, to gallery.NodeID, own peer.Shares) (peer.Shares, error) {
	lost := func() bool {
		_, from := w.r.away.Load(w.from)
		_, there := w.r.away.Load(to)
		return from || there
	}
	s := w.r.of(to)
	if s == nil || lost() {
		<-ctx.Done()
		return peer.Shares{}, ctx.Err()
	}
	answer := s.Heard(w.from, own)
	if lost() {
		return peer.Shares{}, errors.New("the answer is lost")
	}
	return answer, nil
}

// sink counts bytes. Each write sleeps briefly, so that virtual time advances even without a limit.
type sink struct{ n atomic.Int64 }

func (s *sink) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(len(b)) * time.Second / (200 * mb))
	s.n.Add(int64(len(b)))
	return len(b), nil
}

// send sends responses from one node to another until stop is called.
func (r *harness) send(from, to int, n peer.Sharers) (s *sink, stop func()) {
	s = &sink{}
	return s, r.into(s, from, to, n)
}

// into is like send, with an existing sink.
func (r *harness) into(s *sink, from, to int, n peer.Sharers) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	for range 3 {
		work.Go(func() {
			frame := make([]byte, 256<<10)
			for ctx.Err() == nil {
				w, err := r.of(node(from)).Outgoing(ctx, node(to), peer.FrameParams{Disk: "d", Class: pace.Normal, Sharers: n}, s)
				for err == nil {
					_, err = w.Write(frame)
					if ctx.Err() != nil {
						err = ctx.Err()
					}
				}
				if w.Done != nil {
					w.Done()
				}
			}
		})
	}
	return func() { cancel(); work.Wait() }
}

// rate measures for ten seconds, in bytes per second.
func rate(sinks ...*sink) []float64 {
	before := make([]int64, len(sinks))
	for i, s := range sinks {
		before[i] = s.n.Load()
	}
	time.Sleep(10 * time.Second)
	out := make([]float64, len(sinks))
	for i, s := range sinks {
		out[i] = float64(s.n.Load()-before[i]) / 10
	}
	return out
}

func within(t *testing.T, what string, got, want float64) {
	t.Helper()
	if got < want*0.92 || got > want*1.02 {
		t.Errorf("%s: %.0f bytes/s, want %.0f less the overhead", what, got, want)
	}
}

func TestEveryLimit(t *testing.T) {
	for name, x := range map[string]struct {
		k       gallery.LimitKey
		sharers peer.Sharers
		want    float64
	}{
		"pair":                          {gallery.LimitKey{From: "a", To: "b"}, soleSource, 10 * mb},
		"another pair":                  {gallery.LimitKey{From: "b", To: "a"}, soleSource, 194 * mb},
		"out of the region":             {gallery.LimitKey{From: "a"}, soleSource, 10 * mb},
		"out of the node":               {gallery.LimitKey{FromNode: node(1)}, soleSource, 10 * mb},
		"into the region":               {gallery.LimitKey{To: "b"}, soleSource, 10 * mb},
		"into the region, of two nodes": {gallery.LimitKey{To: "b"}, peer.Sharers{Part: peer.Whole, Nodes: 2}, 5 * mb},
		"into the region, with a share": {gallery.LimitKey{To: "b"}, peer.Sharers{Part: 500, Nodes: 9, Share: peer.Millionths / 2}, 2.5 * mb},
		"into the node":                 {gallery.LimitKey{ToNode: node(3)}, peer.Sharers{Part: peer.Whole, Nodes: 2}, 10 * mb},
		"into the node, of two sources": {gallery.LimitKey{ToNode: node(3)}, peer.Sharers{Part: 500, Nodes: 1}, 5 * mb},
		"into another node":             {gallery.LimitKey{ToNode: node(4)}, soleSource, 194 * mb},
		"into the sender's region":      {gallery.LimitKey{To: "a"}, soleSource, 194 * mb},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newHarness(t, 1, 2)
				r.limit(x.k, 10*mb)
				s, stop := r.send(1, 3, x.sharers)
				time.Sleep(time.Second)
				got := rate(s)[0]
				if x.want > 100*mb {
					if got < 100*mb {
						t.Errorf("%.0f bytes/s without a limit", got)
					}
				} else {
					within(t, "rate", got, x.want)
				}
				stop()
				r.end()
			})
		})
	}
}

func TestInsideTheRegionNothingIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		r.limit(gallery.LimitKey{FromNode: node(1)}, mb)
		r.limit(gallery.LimitKey{From: "a"}, mb)
		s, stop := r.send(1, 2, soleSource)
		if got := rate(s)[0]; got < 100*mb {
			t.Errorf("%.0f bytes/s", got)
		}
		stop()
		r.end()
	})
}

// A change to a receiver's limit also applies to requests that are already open.
func TestChangeTakesEffectWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		r.limit(gallery.LimitKey{To: "b"}, mb)
		s, stop := r.send(1, 3, soleSource)
		within(t, "before", rate(s)[0], mb)
		for _, v := range []gallery.Rate{20 * mb, 2 * mb} {
			r.limit(gallery.LimitKey{To: "b"}, v)
			time.Sleep(time.Second)
			within(t, "after", rate(s)[0], float64(v))
		}
		stop()
		r.end()
	})
}

// An update of a source's part can overtake a request that carries the old part. The update wins.
func TestNewestDivisionWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		r.limit(gallery.LimitKey{To: "b"}, 10*mb)
		half, whole := peer.Sharers{Part: peer.Whole, Nodes: 1, Share: peer.Millionths / 2, Serial: 7}, peer.Sharers{Part: peer.Whole, Nodes: 1, Share: peer.Millionths, Serial: 8}
		r.of(node(1)).Heard(node(3), peer.Shares{Sharers: &whole})
		s, stop := r.send(1, 3, half)
		within(t, "the newer division", rate(s)[0], 10*mb)
		stop()
		time.Sleep(reorderWindow)
		s, stop = r.send(1, 3, half) // as if the receiver restarted with its clock set back
		within(t, "a lower serial after the reorder window", rate(s)[0], 5*mb)
		stop()
		r.end()
	})
}

// The receiver enforces its limit even if two sources ignore it.
func TestReceiverLimitsTheTotal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 3, 4)
		r.limit(gallery.LimitKey{To: "b"}, 10*mb)
		s := r.nodes[node(3)]
		var got atomic.Int64
		ctx, cancel := context.WithCancel(context.Background())
		var work sync.WaitGroup
		for from := range 2 {
			work.Go(func() {
				in, done := s.Arriving(ctx, node(1+4*from), peer.FrameParams{Disk: "d"}, endless{})
				defer done()
				for ctx.Err() == nil {
					n, _ := io.CopyN(io.Discard, in, 64<<10)
					got.Add(n)
				}
			})
		}
		time.Sleep(10 * time.Second)
		within(t, "the sum", float64(got.Load())/10, 10*mb)
		cancel()
		work.Wait()
		r.end()
	})
}

type endless struct{}

func (endless) Read(b []byte) (int, error) { return len(b), nil }

// Two sources of different speed together stay within the receiver's limit from the start.
func TestSourcesShareInboundLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1, 3, 4, 5)
		r.limit(gallery.LimitKey{To: "b"}, 10*mb)
		r.limit(gallery.LimitKey{From: "c"}, mb) // node 5 is slow
		s := r.nodes[node(3)]
		arrived := map[int]*atomic.Int64{1: {}, 5: {}}
		ctx, cancel := context.WithCancel(context.Background())
		var work sync.WaitGroup
		take := func(from int) {
			n, end := s.Begin(node(from))
			work.Go(func() {
				defer end()
				out, in := io.Pipe()
				w, err := r.of(node(from)).Outgoing(ctx, node(3), peer.FrameParams{Disk: "d", Sharers: n}, meter{in, arrived[from]})
				if err != nil {
					t.Error(err)
					return
				}
				defer w.Done()
				work.Go(func() {
					body, over := s.Arriving(ctx, node(from), peer.FrameParams{Disk: "d"}, out)
					defer over()
					_, _ = io.Copy(io.Discard, body)
					out.Close()
				})
				defer in.Close()
				frame := make([]byte, 256<<10)
				for err == nil && ctx.Err() == nil {
					_, err = w.Write(frame)
				}
			})
		}
		measure := func() (one, two float64) {
			a, b := arrived[1].Load(), arrived[5].Load()
			time.Sleep(10 * time.Second)
			return float64(arrived[1].Load()-a) / 10, float64(arrived[5].Load()-b) / 10
		}
		take(1)
		one, _ := measure()
		within(t, "one source", one, 10*mb)
		take(5)
		one, two := measure()
		if sum := one + two; sum > 10.5*mb || sum < 8*mb {
			t.Errorf("while the second begins: %.0f and %.0f bytes/s", one, two)
		}
		one, two = measure()
		if one < 8*mb || one+two > 10*mb {
			t.Errorf("a slow source keeps its part from the other one: %.0f and %.0f bytes/s", one, two)
		}
		cancel()
		work.Wait()
		r.end()
	})
}

// meter counts the bytes written to a pipe.
type meter struct {
	io.Writer
	n *atomic.Int64
}

func (m meter) Write(b []byte) (int, error) {
	n, err := m.Writer.Write(b)
	m.n.Add(int64(n))
	return n, err
}

func TestSources(t *testing.T) {
	r := &harness{t: t, state: state.New()}
	now := time.Unix(1e9, 0)
	s := New(Options{Self: node(1), Region: "a", State: nodetest.State(r.state.View), Clock: nodetest.Clock(func() time.Time { return now })})
	n, endOne := s.Begin(node(3))
	_, again := s.Begin(node(3))
	m, endTwo := s.Begin(node(5))
	if want := (peer.Sharers{Part: peer.Whole, Nodes: 1, Share: peer.Millionths, Serial: n.Serial}); n != want || m.Serial <= n.Serial || m.Part != 500 || m.Nodes != 1 {
		t.Errorf("%+v, %+v", n, m)
	}
	one, two := s.sources[node(3)], s.sources[node(5)]
	s.inflow = 10 * mb
	for _, want := range []struct{ came, part int }{
		{1 * mb, 850},             // the second gets 1.5 times its usage
		{4.5 * mb, 500},           // the second is saturated, so they share equally
		{0, 1000 - minSourcePart}, // an idle source keeps the minimum
	} {
		for range 20 {
			one.bytes.Add(int64(10*mb - want.came))
			two.bytes.Add(int64(want.came))
			now = now.Add(time.Second)
			s.measure()
			one.announced, two.announced = s.division(one), s.division(two)
		}
		if one.part != want.part || two.part != peer.Whole-want.part {
			t.Errorf("%d of 10 MB come from the second: parts %d and %d, want %d for the first", want.came, one.part, two.part, want.part)
		}
	}
	s.inflow = 100 * mb // neither source uses its part, so the remainder is spread
	if s.divideAmongSources(); one.part+two.part < peer.Whole-1 || two.part < 400 {
		t.Errorf("after the limit was raised: parts %d and %d", one.part, two.part)
	}
	endOne()
	again()
	endTwo()
	now = now.Add(-time.Hour) // the clock jumps
	for range 3 {
		now = now.Add(time.Second)
		s.measure()
	}
	if len(s.sources) != 0 {
		t.Errorf("%v is kept", s.sources)
	}
}

// Sender and receiver agree on whether a limit applies. If one does, presigned URLs are neither offered nor requested.
func TestWhatIsLimitedIsNotFree(t *testing.T) {
	for k, want := range map[gallery.LimitKey]bool{
		{From: "a"}: false, {From: "a", To: "b"}: false, {To: "b"}: false, {FromNode: node(1)}: false, {ToNode: node(3)}: false,
		{From: "b"}: true, {From: "c", To: "b"}: true, {From: "a", To: "c"}: true, {To: "a"}: true, {To: "c"}: true, {FromNode: node(2)}: true, {FromNode: node(3)}: true,
		{ToNode: node(4)}: true, {ToNode: node(1)}: true,
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newHarness(t, 1, 2, 3)
			defer r.end()
			from, to := r.of(node(1)), r.of(node(3))
			way := func() peer.Way {
				t.Helper()
				w, err := from.Outgoing(t.Context(), node(3), peer.FrameParams{Disk: "d", Sharers: soleSource}, io.Discard)
				if err != nil {
					t.Fatal(err)
				}
				return w
			}
			before := way()
			if before.Done(); !before.Free || !to.Free(node(1)) {
				t.Error("limited without a limit")
			}
			r.limit(k, mb)
			after := way()
			defer after.Done()
			if after.Free != want || to.Free(node(1)) != want {
				t.Errorf("%s: unlimited for the sender %t, for the receiver %t, want %t", k, after.Free, to.Free(node(1)), want)
			}
			if neighbors, err := from.Outgoing(t.Context(), node(2), peer.FrameParams{Disk: "d"}, io.Discard); err != nil || !neighbors.Free || !from.Free(node(2)) {
				t.Errorf("%s: within a region: free %t, %t, %v", k, neighbors.Free, from.Free(node(2)), err)
			}
		})
	}
}
