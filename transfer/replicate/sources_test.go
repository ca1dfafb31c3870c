package replicate

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/backoff"
	"loggia/internal/digest"
	"loggia/internal/steady"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/pack"
)

// announcer turns a source into a peer.
type announcer struct {
	Source
	have func(ctx context.Context, m Mark) (Have, error)
}

func (a *announcer) Region() string { return a.Name() }

func (a *announcer) Have(ctx context.Context, m Mark) (Have, error) { return a.have(ctx, m) }

// everything announces all pieces of the first spans, once.
func everything(ctx context.Context, m Mark) (Have, error) {
	h := Have{Mark: Mark{Epoch: 1, Seq: 1}}
	if m != h.Mark {
		for span := range int64(64) {
			h.Spans = append(h.Spans, SpanPieces{span, 1<<maxGroups - 1})
		}
		return h, nil
	}
	pause(ctx, nil, 3*time.Second)
	return h, ctx.Err()
}

// runAndCheck replicates the second disk and verifies the result.
func runAndCheck(t *testing.T, w *fixture, change func(*Options), sources ...Source) (Progress, error) {
	t.Helper()
	v := w.to.View()
	out := w.to.Writer(v)
	m := &progressChecker{t: t}
	o := optionsFor(t, w.to, w.v2, m, sources...)
	o.Region = "here"
	if change != nil {
		change(&o)
	}
	err := Run(t.Context(), NewTarget(v, out), o)
	if err == nil {
		if _, err := out.Finish(t.Context(), w.v2.Root, w.v2.Table, w.v2.Size); err != nil {
			t.Fatal(err)
		}
		check(t, w, out)
	}
	for _, s := range m.last.Sources {
		if s.InFlight != 0 && err == nil {
			t.Errorf("at the end %d requests to %s are under way", s.InFlight, s.Name)
		}
	}
	return m.last, err
}

func from(p Progress, name string) (out SourceProgress) {
	for _, s := range p.Sources {
		if s.Name == name {
			return s
		}
	}
	return out
}

// at delays each frame from s.
func at(s Source, each time.Duration) *source {
	return &source{Source: s, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
		return s.Fetch(ctx, want, singly(func(stored []byte, refs []chunk.Ref) error {
			pause(ctx, nil, each)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return fn(stored, refs)
		}))
	}}
}

// A busy source does not count as failed, and is retried after the delay that it asks for.
func TestBusySourcesAreAskedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := smallFixture(t, 12<<20)
		until := time.Now().Add(time.Minute)
		busy := failing(newRegionSource("a", w.from, w.to), func(context.Context, int) error {
			if time.Now().Before(until) {
				return &Busy{After: 2 * time.Second}
			}
			return nil
		})
		if _, err := runAndCheck(t, w, nil, busy); err != nil {
			t.Fatal(err)
		}
		if late := time.Since(until); late > 10*time.Second {
			t.Errorf("it took %s after the source was free", late)
		}
	})
}

// Pieces that a slow source delays are requested from a faster one, and the slow source is eventually dropped.
func TestSlowSourcesAreOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t, 32<<20)
		w.to.Scratch = buffer.New(64 << 20) // each response uses 5 MiB
		fast := at(newRegionSource("fast", w.from, w.to), 20*time.Millisecond)
		slow := at(newRegionSource("slow", w.from, w.to), 5*time.Minute)
		began := time.Now()
		p, err := runAndCheck(t, w, func(o *Options) { o.Stall = func() time.Duration { return time.Hour } }, fast, slow)
		if err != nil {
			t.Fatal(err)
		}
		took := time.Since(began)
		t.Logf("%s, %d bytes over the wire, %d wasted, %d retries", took, p.Wire, p.Wasted, p.Retries)
		if took > 30*time.Second || from(p, "slow").Bytes > p.Wire/10 || p.Wasted > p.Wire/10 {
			t.Errorf("it took %s: %+v", took, p)
		}
	})
}

// A request on a stalled connection is repeated on another connection, even to the only source.
func TestLaggingRequestIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t, 32<<20)
		w.to.Scratch = buffer.New(64 << 20)
		inner := at(newRegionSource("only", w.from, w.to), 5*time.Millisecond)
		var requests atomic.Int64
		var checkStuck atomic.Bool
		last := lastChunk(t, w)
		only := &source{Source: inner, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
			if requests.Add(1); !slices.Contains(want, last) || !checkStuck.CompareAndSwap(false, true) {
				return inner.Fetch(ctx, want, singly(fn))
			}
			frames := 0
			return inner.Fetch(ctx, want, singly(func(stored []byte, refs []chunk.Ref) error {
				if frames++; frames == 2 {
					pause(ctx, nil, 50*time.Second)
					if ctx.Err() != nil {
						return ctx.Err()
					}
				}
				return fn(stored, refs)
			}))
		}}
		began := time.Now()
		p, err := runAndCheck(t, w, func(o *Options) { o.Streams = 3 }, only)
		if err != nil {
			t.Fatal(err)
		}
		took := time.Since(began)
		t.Logf("%s, %d requests, %d bytes over the wire, %d wasted, %d retries", took, requests.Load(), p.Wire, p.Wasted, p.Retries)
		if !checkStuck.Load() || took > 10*time.Second || p.Wasted > 2*pieceStored || from(p, "only").Failed != "" {
			t.Errorf("stalled: %v; took %s: %+v", checkStuck.Load(), took, p)
		}
	})
}

// A uniformly slow source gets no duplicate requests. Only frames that two requests share arrive twice.
func TestBandwidthLimitIsNotLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t, 32<<20)
		w.to.Scratch = buffer.New(64 << 20)
		p, err := runAndCheck(t, w, nil, paced(newRegionSource("only", w.from, w.to), slow/8))
		if err != nil {
			t.Fatal(err)
		}
		if p.Wasted > pieceStored/4 || p.Retries > 1 {
			t.Errorf("%d bytes wasted, %d retries", p.Wasted, p.Retries)
		}
	})
}

// A peer that makes false announcements or sends corrupt data only costs some requests.
func TestMisbehavingPeers(t *testing.T) {
	for name, corrupt := range map[string]func(w *fixture) Source{
		"has nothing": func(w *fixture) Source {
			return &announcer{partial(newRegionSource("m", w.from, w.to), func(chunk.ID) bool { return true }), everything}
		},
		"wrong bytes": func(w *fixture) Source {
			return &announcer{altered(newRegionSource("m", w.from, w.to), func(_ int, stored []byte, refs []chunk.Ref, p pass) error {
				b := bytes.Clone(stored)
				b[len(b)-1] ^= 1
				return p(b, refs)
			}), everything}
		},
		"announces nonsense": func(w *fixture) Source {
			var n uint64
			return &announcer{newRegionSource("m", w.from, w.to), func(ctx context.Context, m Mark) (Have, error) {
				n++
				pause(ctx, nil, 10*time.Millisecond)
				return Have{Mark: Mark{Epoch: n}, Spans: []SpanPieces{{1<<62 - 1 + int64(n), 1 << 31}}}, nil
			}}
		},
		"does not answer": func(w *fixture) Source {
			return &announcer{newRegionSource("m", w.from, w.to), func(ctx context.Context, m Mark) (Have, error) {
				<-ctx.Done()
				return Have{}, ctx.Err()
			}}
		},
		"announces nothing": func(w *fixture) Source {
			return &announcer{newRegionSource("m", w.from, w.to), func(ctx context.Context, m Mark) (Have, error) {
				pause(ctx, nil, 3*time.Second)
				return Have{Mark: m}, ctx.Err()
			}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := smallFixture(t, 24<<20)
				began := time.Now()
				p, err := runAndCheck(t, w, nil, at(newRegionSource("origin", w.from, w.to), 50*time.Millisecond), corrupt(w))
				if err != nil {
					t.Fatal(err)
				}
				t.Logf("%s, %+v", time.Since(began), p)
				if took := time.Since(began); took > 2*maxPeerTimeout {
					t.Errorf("it took %s", took)
				}
			})
		})
	}
}

// If no source has a chunk, the run fails in bounded time, even if a peer might still get it.
func TestChunkMissingFromAllSources(t *testing.T) {
	for _, peers := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := smallFixture(t, 12<<20)
			h := newRegionSource("origin", w.from, w.to)
			h.o.Whole = func([]chunk.Ref) bool { return false }
			removedLocked := lastChunk(t, w)
			lacks := func(id chunk.ID) bool { return id == removedLocked }
			sources := []Source{partial(h, lacks)}
			if peers {
				sources = append(sources, &announcer{partial(h, lacks), everything})
			}
			began := time.Now()
			_, err := runAndCheck(t, w, nil, sources...)
			if !errors.Is(err, ErrNoSource) {
				t.Errorf("got %v, want ErrNoSource", err)
			}
			t.Log(time.Since(began), err)
			if took := time.Since(began); took > 5*time.Minute || !peers && took > time.Second {
				t.Errorf("it took %s", took)
			}
		})
	}
}

// lastChunk returns a data chunk from the last request of a run.
func lastChunk(t *testing.T, w *fixture) chunk.ID {
	t.Helper()
	var mu sync.Mutex
	var last chunk.ID // guarded by mu
	h := newRegionSource("look", w.from, w.to)
	v := w.to.View()
	out := w.to.Writer(v)
	defer out.Close()
	seen := &source{Source: h, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
		mu.Lock()
		defer mu.Unlock()
		last = slices.MaxFunc(want, func(a, b chunk.ID) int { return bytes.Compare(a[:], b[:]) })
		return h.Fetch(ctx, want, singly(fn))
	}}
	o := optionsFor(t, w.to, w.v2, &progressChecker{t: t}, seen)
	o.Streams = 1
	if err := Run(t.Context(), NewTarget(v, out), o); err != nil {
		t.Fatal(err)
	}
	return last
}

// A run follows Options.Refresh, and stops using sources that are gone.
func TestSourcesComeAndGo(t *testing.T) {
	t.Run("while trees are compared", func(t *testing.T) { comeAndGo(t, 0) })
	t.Run("while chunks come", func(t *testing.T) { comeAndGo(t, 4*time.Second) })
}

// comeAndGo lets a source hang some time before another one replaces it.
func comeAndGo(t *testing.T, silent time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t, 32<<20)
		w.to.Scratch = buffer.New(64 << 20)
		began := time.Now()
		first := &source{Source: at(newRegionSource("first", w.from, w.to), 500*time.Millisecond)}
		first.fetch = func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
			if time.Since(began) >= silent { // from here on, requests hang
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return first.Source.Fetch(ctx, want, singly(fn))
		}
		second := at(newRegionSource("second", w.from, w.to), 500*time.Millisecond)
		p, err := runAndCheck(t, w, func(o *Options) {
			o.Stall = func() time.Duration { return time.Hour }
			o.Refresh = func() []Source {
				if time.Since(began) < 5*time.Second {
					return []Source{first}
				}
				return []Source{second}
			}
		}, first)
		if err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > time.Minute {
			t.Errorf("it took %s", took)
		}
		if a, b := from(p, "first").Bytes, from(p, "second").Bytes; silent > 0 && a == 0 || b == 0 {
			t.Errorf("%d bytes from the first, %d from the second", a, b)
		}
	})
}

// slowTarget delays the frames that over selects.
type slowTarget struct {
	Target
	over func(refs []chunk.Ref) bool
}

func (s *slowTarget) Add(ctx context.Context, kind pack.Kind, lane uint64, stored []byte, id digest.Digest, plain uint32, refs []chunk.Ref) error {
	if s.over(refs) {
		time.Sleep(time.Minute)
	}
	return s.Target.Add(ctx, kind, lane, stored, id, plain, refs)
}

// After compaction, a frame can hold chunks of two requests. A chunk that the other request is still storing must not
// count as missing from the source.
func TestClaimedChunksAreNotMisses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t, 32<<20)
		w.to.Scratch = buffer.New(64 << 20)
		inner := newRegionSource("mixing", w.from, w.to)
		var mu sync.Mutex
		asked := map[int][]chunk.ID{} // by open request
		first := map[chunk.ID]bool{}  // chunks delivered on behalf of another request
		n := 0
		mixing := &source{Source: inner, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
			mu.Lock()
			n++
			me := n
			asked[me] = want
			var other []chunk.ID
			for k, ids := range asked {
				if last := ids[len(ids)-1]; k != me && !first[last] {
					other = []chunk.ID{last}
					first[last] = true
					break
				}
			}
			mu.Unlock()
			defer func() {
				mu.Lock()
				defer mu.Unlock()
				delete(asked, me)
			}()
			if missing, err := inner.Fetch(ctx, other, singly(fn)); err != nil {
				return missing, err
			}
			return inner.Fetch(ctx, want, singly(fn))
		}}
		v := w.to.View()
		out := w.to.Writer(v)
		m := &progressChecker{t: t}
		o := optionsFor(t, w.to, w.v2, m, mixing)
		o.Streams = 4
		if err := Run(t.Context(), &slowTarget{NewTarget(v, out), func(refs []chunk.Ref) bool {
			mu.Lock()
			defer mu.Unlock()
			return slices.ContainsFunc(refs, func(r chunk.Ref) bool { return first[r.ID] })
		}}, o); err != nil {
			t.Fatal(err)
		}
		if _, err := out.Finish(t.Context(), w.v2.Root, w.v2.Table, w.v2.Size); err != nil {
			t.Fatal(err)
		}
		check(t, w, out)
	})
}

// waiting is a target whose Add blocks until a deadline or cancellation, as if it were short of memory.
type waiting struct {
	Target
	until time.Time
}

func (w *waiting) Add(ctx context.Context, kind pack.Kind, lane uint64, stored []byte, id digest.Digest, plain uint32, refs []chunk.Ref) error {
	if kind == pack.Data && !pause(ctx, nil, time.Until(w.until)) && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return w.Target.Add(ctx, kind, lane, stored, id, plain, refs)
}

// Chunks that were being stored when their source was removed are requested from another source.
func TestSourceRemovedWhileStoringFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := smallFixture(t, 12<<20)
		w.to.Scratch = buffer.New(64 << 20)
		began := time.Now()
		first, second := newRegionSource("first", w.from, w.to), newRegionSource("second", w.from, w.to)
		v := w.to.View()
		out := w.to.Writer(v)
		o := optionsFor(t, w.to, w.v2, &progressChecker{t: t}, first)
		o.Refresh = func() []Source {
			if time.Since(began) < 5*time.Second {
				return []Source{first}
			}
			return []Source{second}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		if err := Run(ctx, &waiting{NewTarget(v, out), began.Add(20 * time.Second)}, o); err != nil {
			t.Fatal(err)
		}
		if _, err := out.Finish(t.Context(), w.v2.Root, w.v2.Table, w.v2.Size); err != nil {
			t.Fatal(err)
		}
		check(t, w, out)
	})
}

// The only complete source is kept even if peers are faster, because they do not have every piece.
func TestLastCompleteSourceIsNotDroppedAsSlow(t *testing.T) {
	p := &sourceSet{speeds: NewSpeeds(), clock: steady.System{}}
	first, second := &regionSource{name: "first"}, &regionSource{name: "second"}
	all := p.refresh([]Source{first, second, &announcer{Source: &regionSource{name: "member"}}})
	for range 2 * maxLostRaces {
		for _, s := range all {
			p.overtaken(s)
		}
	}
	if p.usable(all[0]) || !p.usable(all[1]) || p.usable(all[2]) {
		t.Errorf("good are %v, %v and %v; want the second alone", p.usable(all[0]), p.usable(all[1]), p.usable(all[2]))
	}
}

// An excluded source becomes usable after exclusionTime, and a peer as soon as it starts a new attempt. A source that
// sent corrupt data stays dropped.
func TestExclusionExpires(t *testing.T) {
	now := time.Unix(1e9, 0)
	p := &sourceSet{speeds: NewSpeeds(), clock: clockAt{&now}}
	all := p.refresh([]Source{&regionSource{name: "whole"}, &announcer{Source: &regionSource{name: "member"}}, &announcer{Source: &regionSource{name: "liar"}}})
	for range maxFailures {
		for _, s := range all {
			err := error(errStalled)
			if s == all[2] {
				err = ErrCorrupt
			}
			p.failed(s, p.failureCount(s), false, err)
		}
	}
	want := func(when string, good ...bool) {
		t.Helper()
		for i, s := range all {
			if p.usable(s) != good[i] {
				t.Errorf("%s: %s is good: %v", when, s.Name(), !good[i])
			}
		}
	}
	want("after some failures", false, false, false)
	p.resetFailures(all[1])
	p.resetFailures(all[2])
	want("after the peers start a new attempt", false, true, false)
	now = now.Add(exclusionTime)
	want("later", true, true, false)
	p.failed(all[0], p.failureCount(all[0]), false, errStalled)
	want("after one more failure", false, true, false)
}

// Sources that take turns hanging must not keep a run alive forever.
func TestHangingSourcesFailTheRun(t *testing.T) {
	silent := func(ctx context.Context, _ int) error {
		<-ctx.Done()
		return ctx.Err()
	}
	synctest.Test(t, func(t *testing.T) {
		w := smallFixture(t, 2<<20)
		began := time.Now()
		_, err := runAndCheck(t, w, nil, failing(newRegionSource("a", w.from, w.to), silent), failing(newRegionSource("b", w.from, w.to), silent))
		if !errors.Is(err, ErrNoSource) || time.Since(began) > time.Hour {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
	// The same applies to the dispatcher, even after the exclusions have expired.
	now := time.Unix(1e9, 0)
	p := &sourceSet{speeds: NewSpeeds(), clock: clockAt{&now}}
	all := p.refresh([]Source{&regionSource{name: "a"}, &regionSource{name: "b"}})
	for _, s := range all {
		for range maxFailures {
			p.failed(s, p.failureCount(s), false, errStalled)
		}
		now = now.Add(exclusionTime)
	}
	d := &dispatcher{r: &run{sourceSet: p}}
	if err := d.checkStuck(); !p.usable(all[0]) || !errors.Is(err, ErrNoSource) {
		t.Errorf("the first is good: %v; %v", p.usable(all[0]), err)
	}
}

// A source that failed in an earlier run replaces a silent one, but only once it has responded.
func TestSilentSourceIsLeftForOneThatResponds(t *testing.T) {
	const early, slow = defaultStall / earlyStallDivisor, 15 * time.Second
	for name, c := range map[string]struct{ first, second, want time.Duration }{
		"the first hangs":  {time.Hour, 0, early},
		"the second hangs": {slow, time.Hour, slow},
		"both are slow":    {3 * slow, slow, 3 * slow},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := smallFixture(t, 2<<20)
				after := func(name string, d time.Duration) Source {
					return failing(newRegionSource(name, w.from, w.to), func(ctx context.Context, _ int) error { return backoff.Sleep(ctx, d) })
				}
				o := optionsFor(t, w.to, w.v2, &progressChecker{t: t}, after("first", c.first), after("second", c.second))
				o.Speeds, o.Stall = NewSpeeds(), func() time.Duration { return defaultStall }
				v := w.to.View()
				out := w.to.Writer(v)
				defer out.Close()
				r := newRun(NewTarget(v, out), o)
				r.decodeBuffer <- make([]byte, decodeBufferSize)
				began := time.Now()
				r.sourceSet.refresh(o.Sources)[1].speed.failed(began)
				if _, err := newNodes(r).Node(t.Context(), w.v2.Root); err != nil || time.Since(began) != c.want {
					t.Errorf("the root arrived after %v, want %v: %v", time.Since(began), c.want, err)
				}
			})
		})
	}
}

// clockAt is a clock that shows whatever time its variable holds.
type clockAt struct{ now *time.Time }

func (c clockAt) Now() time.Time { return *c.now }
