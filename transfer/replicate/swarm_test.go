//go:build full

package replicate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/transfer/chunk"
	"loggia/transfer/intake"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
)

// link simulates a network link with a fixed rate.
type link struct {
	mu   sync.Mutex
	free time.Time
	rate float64 // bytes per second
	sum  atomic.Int64
}

// pass queues n bytes at time t, and returns when they will have been sent.
func (l *link) pass(t time.Time, n int) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sum.Add(int64(n))
	if l.free.Before(t) {
		l.free = t
	}
	l.free = l.free.Add(time.Duration(float64(n) / l.rate * float64(time.Second)))
	return l.free
}

// site is a region of a swarm: the origin or a target.
type site struct {
	*servetest.Region
	name     string
	up, down link
	dead     atomic.Bool
	order    atomic.Uint64 // 0: it has not started, or the swarm is not ordered
	polls    atomic.Int64  // requests for announcements that it has sent
	hidden   bool          // no site but the origin can be reached from it

	mu       sync.Mutex
	held     serve.Holding // nil: nothing yet
	share    *Share        // nil for the origin, and before the run starts
	complete bool
	began    time.Time
	ended    time.Time
	last     Progress
	w        *repository.Writer
	peers    map[*site]bool // sites that it has sent a request to
}

// swarm is an origin and its target regions, connected by links with a rate and a round-trip time.
type swarm struct {
	t    *testing.T
	disk servetest.Disk
	v    intake.Result
	rtt  time.Duration

	ordered bool // as from cluster version 11
	claims  atomic.Uint64

	mu    sync.Mutex
	sites []*site // guarded by mu; in order of joining
}

const swarmRate = 1e6

func newSwarm(t *testing.T, size, targets int) *swarm {
	return swarmOf(t, servetest.NewDisk(servetest.Random(t), size), servetest.Params(), targets)
}

func swarmOf(t *testing.T, disk servetest.Disk, p chunk.Params, targets int) *swarm {
	s := &swarm{t: t, disk: disk, rtt: 20 * time.Millisecond}
	origin := s.add("origin")
	s.v = origin.Publish(s.disk, p)
	origin.held, origin.complete = origin.View(), true
	for i := range targets {
		s.add(fmt.Sprintf("region-%d", i))
	}
	return s
}

func (s *swarm) add(name string) *site {
	x := &site{Region: servetest.New(s.t, servetest.Memory()), name: name, peers: map[*site]bool{}}
	x.up.rate, x.down.rate = swarmRate, swarmRate
	s.sites = append(s.sites, x)
	return x
}

// route is one site as a source for another.
type route struct {
	s        *swarm
	from, to *site
	order    uint64
}

func (w *route) Order() uint64 { return w.order }

func (w *route) Name() string   { return w.from.name }
func (w *route) Region() string { return w.from.name }

// packet is a frame in transit.
type packet struct {
	refs   []chunk.Ref
	stored []byte
}

func (w *route) Fetch(ctx context.Context, want []chunk.ID, fn func([]Arrived) error) ([]chunk.ID, error) {
	pause(ctx, nil, w.s.rtt)
	if w.silent(ctx) {
		return nil, ctx.Err()
	}
	w.from.mu.Lock()
	held := w.from.held
	w.from.mu.Unlock()
	if held == nil {
		return nil, errors.New("no copy here")
	}
	coming := make(chan packet, 4) // models the TCP window
	g, ctx := errgroup.WithContext(ctx)
	var missing []chunk.ID
	g.Go(func() (err error) {
		defer close(coming)
		o := serve.Options{Pool: w.from.Reads, Decoder: w.from.Decoder, Encoder: w.from.Encoder}
		missing, err = serve.Frames(ctx, held, want, o, carrier(func(refs []chunk.Ref, stored []byte) error {
			pause(ctx, nil, time.Until(w.from.up.pass(time.Now(), len(stored))))
			if w.silent(ctx) {
				return ctx.Err()
			}
			select {
			case coming <- packet{slices.Clone(refs), bytes.Clone(stored)}:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}))
		return err
	})
	g.Go(func() error {
		for p := range coming {
			pause(ctx, nil, time.Until(w.to.down.pass(time.Now(), len(p.stored))))
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err := fn([]Arrived{{Stored: p.stored, Refs: p.refs}}); err != nil {
				return err
			}
		}
		return nil
	})
	return missing, g.Wait()
}

// silent blocks until ctx ends if the site is dead or unreachable. It reports whether ctx has ended.
func (w *route) silent(ctx context.Context) bool {
	w.to.mu.Lock()
	w.to.peers[w.from] = true
	w.to.mu.Unlock()
	if w.from.dead.Load() || w.to.hidden && w.from.name != "origin" {
		<-ctx.Done()
	}
	return ctx.Err() != nil
}

type carrier func(refs []chunk.Ref, stored []byte) error

func (c carrier) Frame(refs []chunk.Ref, stored []byte) error { return c(refs, stored) }
func (c carrier) Missing([]chunk.ID) error                    { return nil }

// peerRoute is a route to a site that is still replicating.
type peerRoute struct{ route }

func (w *peerRoute) Have(ctx context.Context, m Mark) (Have, error) {
	w.to.polls.Add(1)
	pause(ctx, nil, w.s.rtt)
	if w.silent(ctx) {
		return Have{}, ctx.Err()
	}
	w.from.mu.Lock()
	share := w.from.share
	w.from.mu.Unlock()
	if share == nil {
		pause(ctx, nil, time.Second)
		return Have{Mark: m}, nil
	}
	return share.Since(ctx, m, 3*time.Second), nil
}

// sources returns the sources that the cluster state would list for a site.
func (s *swarm) sources(to *site) (out []Source) {
	s.mu.Lock()
	sites := s.sites
	s.mu.Unlock()
	for _, x := range sites {
		if x == to {
			continue
		}
		x.mu.Lock()
		complete := x.complete
		x.mu.Unlock()
		if complete {
			out = append(out, &route{s, x, to, x.order.Load()})
		} else {
			out = append(out, &peerRoute{route{s, x, to, x.order.Load()}})
		}
	}
	return out
}

// join makes a site known to the others.
func (s *swarm) join(x *site) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sites = append(slices.Clone(s.sites), x)
}

// copy replicates the disk to a site.
func (s *swarm) copy(ctx context.Context, x *site, adopt ...uint64) error {
	v := x.View()
	w := x.Writer(v, adopt...)
	share := NewShare(w.Epoch())
	x.mu.Lock()
	x.held, x.share, x.w, x.began = w, share, w, time.Now()
	x.mu.Unlock()
	if s.ordered && x.order.Load() == 0 {
		x.order.Store(s.claims.Add(1))
	}
	m := &progressChecker{t: s.t}
	o := optionsFor(s.t, x.Region, s.v, m, s.sources(x)...)
	o.Order = x.order.Load()
	o.Region, o.Share, o.Refresh = x.name, share, func() []Source { return s.sources(x) }
	err := Run(ctx, NewTarget(v, w), o)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ended, x.last = time.Now(), m.last
	x.complete = err == nil
	return err
}

// all replicates to the sites concurrently and waits for them.
func (s *swarm) all(sites ...*site) {
	var work sync.WaitGroup
	for _, x := range sites {
		work.Go(func() {
			if err := s.copy(s.t.Context(), x); err != nil {
				s.t.Errorf("%s: %v", x.name, err)
			}
		})
	}
	work.Wait()
}

// settle commits and verifies the sites' replicas.
func (s *swarm) settle(sites ...*site) {
	for _, x := range sites {
		x.Finish(x.w, s.v)
		x.Check(s.v, s.disk)
	}
}

// figures returns how many copies the origin sent, and the total duration relative to a single replication.
func (s *swarm) figures(sites ...*site) (sent, took float64) {
	var last time.Time
	first := sites[0].began
	for _, x := range sites {
		if x.ended.After(last) {
			last = x.ended
		}
		p := x.last
		s.t.Logf("%s: %s, %d bytes over the wire, %d wasted, %d retries", x.name, x.ended.Sub(x.began).Round(time.Millisecond), p.Wire, p.Wasted, p.Retries)
		for _, from := range p.Sources {
			s.t.Logf("    %-10s %9d %s", from.Name, from.Bytes, from.Failed)
		}
	}
	one := float64(sites[0].last.Wire - sites[0].last.Wasted)
	return float64(s.sites[0].up.sum.Load()) / one, last.Sub(first).Seconds() / (one / swarmRate)
}

func TestOriginSendsOnce(t *testing.T) {
	for _, n := range []int{1, 4} {
		t.Run(fmt.Sprintf("%d regions", n), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				// Each span is one piece. With few pieces, the last ones take a large share of the time.
				s := newSwarm(t, 64<<20, n)
				s.all(s.sites[1:]...)
				sent, took := s.figures(s.sites[1:]...)
				t.Logf("origin sent %.2f copies, the last region took %.2f of a copy's time", sent, took)
				// The targets for a real disk are 1.3 and 1.5, which the fan-out benchmark checks on 384 MiB. This disk
				// has only about 20 pieces. Over 10 seeds it gave 1.05 to 1.12 copies and a relative duration of 1.24 to
				// 1.45.
				if sent > 1.3 || took > 1.65 {
					t.Errorf("want at most 1.3 and 1.65")
				}
				s.settle(s.sites[1:]...)
			})
		})
	}
}

// inOtherFrames returns a region that has the disk's chunks in frames of its own, and no manifest.
func (s *swarm) inOtherFrames() *servetest.Region {
	const frameChunks = 16 // a publish puts about 21 into a frame
	ctx, published := s.t.Context(), s.sites[0].View()
	g := servetest.New(s.t, servetest.Memory())
	w := g.Writer(nil)
	framer := repository.Framer{Writer: w, Encoder: g.Encoder}
	chunks := repository.ChunkReader{View: published, Frames: repository.NewNodeCache(4 << 20)}
	added := map[chunk.ID]bool{}
	add := func(ref chunk.Ref) error {
		if added[ref.ID] {
			return nil
		}
		added[ref.ID] = true
		data := make([]byte, ref.Length)
		err := errors.Join(chunks.ReadChunks(ctx, []chunk.Ref{ref}, data), framer.Add(ctx, pack.Data, ref.ID, data))
		if err != nil || len(added)%frameChunks > 0 {
			return err
		}
		return framer.Flush(ctx)
	}

	root, err := manifest.Open(ctx, published, s.v.Root)
	if err != nil {
		s.t.Fatal(err)
	}
	err = manifest.Walk(ctx, published, root, func(_ int64, leaf *manifest.Leaf) (err error) {
		for _, ref := range leaf.Distinct() {
			err = errors.Join(err, add(ref))
		}
		return err
	})
	if err := errors.Join(err, framer.Flush(ctx)); err != nil {
		s.t.Fatal(err)
	}
	g.Live, err = w.Segment(ctx)
	if err := errors.Join(err, w.Close()); err != nil {
		s.t.Fatal(err)
	}
	return g
}

// After a defragmentation, the origin has other frames than the disk's frame table lists.
func TestSwarmSharesOtherFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwarm(t, 32<<20, 3)
		origin := s.sites[0]
		rewritten := s.inOtherFrames()
		p, err := copyTo(t, rewritten, s.v, Identity{}, nil, newRegionSource("origin", origin.Region, rewritten))
		if err != nil || p.Sent > p.Total/100 {
			t.Fatalf("only the manifest must be missing: %+v, %v", p, err)
		}
		origin.Region, origin.held = rewritten, rewritten.View()

		s.all(s.sites[1:]...)
		if sent, _ := s.figures(s.sites[1:]...); sent > 1.5 {
			t.Errorf("the origin sent %.2f copies, want at most 1.5", sent)
		}
		s.settle(s.sites[1:]...)
	})
}

// One region dies halfway without notice, and another joins at that time.
func TestARegionDiesAndOneJoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwarm(t, 48<<20, 4)
		dying, joining := s.sites[2], s.sites[4]
		s.sites = s.sites[:4]
		live := []*site{s.sites[1], s.sites[3]}
		half := time.Duration(float64(downloadSize(t, s.sites[0].Region, s.v)) / swarmRate / 2 * float64(time.Second))
		var work sync.WaitGroup
		work.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), half)
			defer cancel()
			if err := s.copy(ctx, dying); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the dying region: %v", err)
			}
			dying.dead.Store(true)
		})
		work.Go(func() { s.all(live...) })
		work.Go(func() {
			pause(t.Context(), nil, half)
			s.join(joining)
			s.all(joining)
		})
		work.Wait()
		live = append(live, joining)
		sent, took := s.figures(live...)
		t.Logf("origin sent %.2f copies, all was done after %.2f of a copy's time", sent, took)
		// Pieces that only the dead region had must be sent again, and the new region starts late. Over 15 seeds this gave
		// 1.12 to 1.36 copies and a relative duration of 1.64 to 2.03.
		if sent > 1.6 || took > 2.5 {
			t.Errorf("want at most 1.6 and 2.5")
		}
		s.settle(live...)
	})
}

// A peer with slow links neither delays the others nor makes them download everything from the origin.
func TestASlowRegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwarm(t, 48<<20, 4)
		slow := s.sites[4]
		slow.up.rate, slow.down.rate = swarmRate/10, swarmRate/10
		ctx, cancel := context.WithCancel(t.Context())
		var work sync.WaitGroup
		work.Go(func() {
			if err := s.copy(ctx, slow); err != nil && !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		})
		s.all(s.sites[1:4]...)
		cancel()
		work.Wait()
		sent, took := s.figures(s.sites[1:4]...)
		t.Logf("origin sent %.2f copies, the three took %.2f of a copy's time", sent, took)
		if sent > 1.6 || took > 2 {
			t.Errorf("want at most 1.6 and 2")
		}
		s.settle(s.sites[1:4]...)
	})
}
