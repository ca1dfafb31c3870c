package pull

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/testing/harness/bubble"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
)

// distantSource responds to every request with the same frame, after a delay.
type distantSource struct {
	Source
	first, rest time.Duration // before the frame and after it
	stored      []byte
	refs        []chunk.Ref

	mu         sync.Mutex
	open, peak int
}

func (s *distantSource) Fetch(_ context.Context, _ []Want, _ bool, fn func([]byte, []chunk.Ref) error) error {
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

func TestRequestsFollowTheLink(t *testing.T) {
	const ms = time.Millisecond
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	plain := bytes.Repeat([]byte{1}, 512<<10)
	ref := chunk.Ref{ID: chunk.Hash(plain), Length: uint32(len(plain))}
	stored, _, err := frame.Encode(nil, plain, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		first    time.Duration
		inFlight int
		most     int64
		want     int
	}{
		"near":           {ms, 0, 64, 4},
		"far":            {80 * ms, 0, 64, 12},
		"slow":           {2 * time.Second, 0, 64, 4},
		"a fixed number": {80 * ms, 2, 64, 2},
		"little memory":  {80 * ms, 0, 6, 6},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				src := &distantSource{first: c.first, rest: ms, stored: stored, refs: []chunk.Ref{ref}}
				p := newFile(t, int64(len(plain)))
				p.src, p.o.InFlight = src, c.inFlight
				p.out.syncer.off = true
				p.openWindow(nearRequests, c.most)
				jobs := make(chan *job, 40)
				for range cap(jobs) {
					j := newJob(1)
					j.add(0, ref, 0)
					jobs <- j
				}
				close(jobs)
				g, ctx := errgroup.WithContext(t.Context())
				g.Go(func() error { return p.fetchJobs(ctx, g, jobs) })
				if err := g.Wait(); err != nil || src.peak != c.want {
					t.Errorf("%d requests at once, want %d (%v)", src.peak, c.want, err)
				}
			})
		})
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
