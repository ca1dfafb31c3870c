package pull

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/internal/budget"
	"loggia/internal/inflight"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
)

// distantSource responds to every request with the same frame, after a delay.
type distantSource struct {
	Source
	first, rest time.Duration // before the frame and after it
	stored      []byte
	refs        []chunk.Ref

	mu                sync.Mutex
	open, peak, extra int
}

func (s *distantSource) Fetch(ctx context.Context, _ []Want, _ bool, fn func([]byte, []chunk.Ref) error) error {
	if inflight.SlotOf(ctx).Extra {
		s.mu.Lock()
		s.extra++
		s.mu.Unlock()
	}
	s.count(1)
	defer s.count(-1)
	time.Sleep(s.first)
	defer time.Sleep(s.rest)
	return fn(s.stored, s.refs)
}

func (s *distantSource) count(by int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open += by
	s.peak = max(s.peak, s.open)
}

func TestRequestsFollowTheLinkWithinTheBudget(t *testing.T) {
	const ms = time.Millisecond
	plain := bytes.Repeat([]byte{1}, 512<<10)
	ref := chunk.Ref{ID: chunk.Hash(plain), Length: uint32(len(plain))}
	stored, _, err := frame.Encode(nil, plain, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		limits   budget.Limits
		inFlight int
		want     int
	}{
		"far":             {budget.Limits{Memory: 640 << 20, Cores: 1}, 0, 16},
		"a fixed number":  {budget.Limits{Memory: 640 << 20, Cores: 1}, 2, 2},
		"little memory":   {budget.Limits{Memory: 18 << 20, Cores: 1}, 0, 6},
		"few descriptors": {budget.Limits{Memory: 640 << 20, Cores: 1, Descriptors: 56}, 0, 7},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				src := &distantSource{first: 200 * ms, rest: ms, stored: stored, refs: []chunk.Ref{ref}}
				p := newFile(t, int64(len(plain)))
				p.src = src
				p.o = Options{InFlight: c.inFlight, Budget: budget.New(c.limits)}
				p.out.syncer.off = true
				if err := p.join(t.Context(), inflight.Usual, requestMemory); err != nil {
					t.Fatal(err)
				}
				jobs := make(chan *job, 80)
				for range cap(jobs) {
					j := newJob(1)
					j.add(0, ref, 0)
					jobs <- j
				}
				close(jobs)
				g, ctx := errgroup.WithContext(t.Context())
				g.Go(func() error { return p.fetchJobs(ctx, g, jobs) })
				if err := g.Wait(); err != nil || src.peak != c.want || src.extra == 0 != (c.inFlight > 0) {
					t.Errorf("%d requests at once, want %d; %d marked as extra (%v)", src.peak, c.want, src.extra, err)
				}
			})
		})
	}
}

// Pulls that exceed the budget together wait for each other, and return all that they have taken.
func TestPullsShareOneBudget(t *testing.T) {
	const memory = 12 << 20
	process := budget.New(budget.Limits{Memory: memory, Cores: 64})
	g := scaledRig(t, 2<<20, 4<<20)
	var pulls errgroup.Group
	for i := range 6 {
		source := newNode(g.g, g.d)
		pulls.Go(func() error {
			o := g.options()
			o.Budget = process
			o.Out += strings.Repeat("+", i)
			_, err := Run(t.Context(), source, o)
			return err
		})
	}
	if err := pulls.Wait(); err != nil {
		t.Fatal(err)
	}
	g.check()

	if all, err := process.Join(t.Context(), memory); err != nil || all.Held() != memory || all.Workers() != 64 {
		t.Errorf("the budget is not free after the pulls: %v", err)
	}
}

// corrupting flips a bit in every third frame, in responses that are not checked or in all.
type corrupting struct {
	Source
	always bool
	frames atomic.Int64
}

func (s *corrupting) Fetch(ctx context.Context, want []Want, checked bool, fn func([]byte, []chunk.Ref) error) error {
	return s.Source.Fetch(ctx, want, checked, func(stored []byte, refs []chunk.Ref) error {
		if s.frames.Add(1)%3 == 0 && (s.always || !checked) {
			stored = bytes.Clone(stored)
			stored[len(stored)/2] ^= 1
		}
		return fn(stored, refs)
	})
}

// With many cores, frames are verified in the background.
func TestManyCoresVerifyEveryFrame(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	g := scaledRig(t, 6<<20, 12<<20)
	src := &corrupting{Source: newNode(g.g, g.d), always: true}
	if _, err := Run(t.Context(), src, g.options()); !errors.Is(err, ErrVerification) {
		t.Fatalf("a pull of corrupt frames: %v, want a verification error", err)
	}
	src.always = false
	p, err := Run(t.Context(), src, g.options())
	if err != nil || p.Done() != p.Total {
		t.Fatalf("%+v: %v", p, err)
	}
	g.check()
}
