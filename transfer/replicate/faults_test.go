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

	"loggia/testing/harness/scale"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/pack"
	"loggia/transfer/serve/servetest"
)

// framed returns a valid frame with chunks of the given lengths.
func framed(t testing.TB, plain []byte, lengths ...int) ([]byte, []chunk.Ref) {
	t.Helper()
	stored, _, err := frame.Encode(nil, plain, nil)
	if err != nil {
		t.Fatal(err)
	}
	var refs []chunk.Ref
	for _, n := range lengths {
		refs = append(refs, chunk.Ref{ID: chunk.Hash(plain[:n]), Length: uint32(n)})
		plain = plain[n:]
	}
	return stored, refs
}

// corruptions returns ways in which a source can corrupt its n-th frame.
func corruptions(t testing.TB) map[string]func(n int, stored []byte, refs []chunk.Ref, pass pass) error {
	junk, junkRefs := framed(t, bytes.Repeat([]byte{7}, 1<<20), 1<<20)
	return map[string]func(n int, stored []byte, refs []chunk.Ref, pass pass) error{
		"flipped byte": func(n int, stored []byte, refs []chunk.Ref, pass pass) error {
			b := bytes.Clone(stored)
			b[len(b)-1-n%20] ^= 1
			return pass(b, refs)
		},
		"not a frame": func(_ int, _ []byte, refs []chunk.Ref, pass pass) error {
			return pass([]byte("no frame at all, no"), refs)
		},
		"truncated": func(_ int, stored []byte, refs []chunk.Ref, pass pass) error {
			return pass(stored[:len(stored)-1], refs)
		},
		"other chunks": func(_ int, stored []byte, refs []chunk.Ref, pass pass) error {
			return pass(junk, refs)
		},
		"chunk without bytes": func(_ int, _ []byte, refs []chunk.Ref, pass pass) error {
			stored, own := framed(t, []byte("abc"), 0, 3)
			return pass(stored, append(own, refs...))
		},
		"longer than its chunks": func(_ int, stored []byte, refs []chunk.Ref, pass pass) error {
			dec := testDecoder(t)
			plain, err := frame.Decode(nil, stored, dec)
			if err != nil {
				return err
			}
			b, _, _ := frame.Encode(nil, append(plain, 1), nil)
			return pass(b, refs)
		},
		"endless": func(_ int, stored []byte, refs []chunk.Ref, pass pass) error {
			for {
				if err := pass(junk, junkRefs); err != nil {
					return err
				}
			}
		},
	}
}

func TestCorruptSourcesAreDropped(t *testing.T) {
	w := smallFixture(t, 16<<20)
	for name, corrupt := range corruptions(t) {
		t.Run(name, func(t *testing.T) {
			honest := newRegionSource("honest", w.from, w.to)
			cases := []struct{ from, together int }{{6, 3}, {6, 1}, {1, 1}}
			if testing.Short() || !scale.Full && name != "flipped byte" {
				cases = cases[:1]
			}
			for _, c := range cases {
				corrupter := &batchingSource{n: c.together, Source: altered(newRegionSource("liar", w.from, w.to), func(n int, stored []byte, refs []chunk.Ref, p pass) error {
					if n < c.from {
						return p(stored, refs)
					}
					return corrupt(n, stored, refs, p)
				})}
				v := w.to.View()
				out := w.to.Writer(v)
				err := Run(t.Context(), NewTarget(v, out), optionsFor(t, w.to, w.v2, &progressChecker{t: t}, corrupter))
				if !errors.Is(err, ErrCorrupt) || !errors.Is(err, ErrNoSource) {
					t.Fatalf("alone: %v, want ErrCorrupt", err)
				}
				if ok, _ := out.Has(chunk.Hash(bytes.Repeat([]byte{7}, 1<<20))); ok {
					t.Error("an unrequested chunk was stored")
				}
				if err := Run(t.Context(), NewTarget(v, out), optionsFor(t, w.to, w.v2, &progressChecker{t: t}, corrupter, honest)); err != nil {
					t.Fatalf("with an honest source: %v", err)
				}
				if _, err := out.Finish(t.Context(), w.v2.Root, w.v2.Table, w.v2.Size); err != nil {
					t.Fatal(err)
				}
				check(t, w, out)
				out.Close()
			}
		})
	}
}

// counting is a target that counts how often each frame was added.
type counting struct {
	Target
	mu    sync.Mutex
	added map[chunk.ID]int // guarded by mu
}

func (c *counting) Add(ctx context.Context, kind pack.Kind, lane uint64, stored []byte, id chunk.ID, plain uint32, refs []chunk.Ref) error {
	c.mu.Lock()
	c.added[id]++
	c.mu.Unlock()
	return c.Target.Add(ctx, kind, lane, stored, id, plain, refs)
}

// hasNew reports whether every frame contains a requested chunk and no chunk that the target already has.
func (c *counting) hasNew(frames []Arrived, want []chunk.ID) bool {
	return !slices.ContainsFunc(frames, func(f Arrived) bool {
		asked := slices.ContainsFunc(f.Refs, func(ref chunk.Ref) bool { return slices.Contains(want, ref.ID) })
		missing, err := c.Missing(ids(f.Refs))
		return !asked || err != nil || len(missing) < len(f.Refs)
	})
}

// The frames before a corrupt one are kept and not requested again. The rest come from another source.
func TestCorruptFrameInBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in virtual time no request lags, so none is duplicated
		w := newFixture(t, 24<<20)
		var mu sync.Mutex  // nodes and data are requested concurrently
		var ids []chunk.ID // the frames of the corrupted batch
		var wrong chunk.ID
		v := w.to.View()
		out := w.to.Writer(v)
		target := &counting{Target: NewTarget(v, out), added: map[chunk.ID]int{}}
		corrupter := &batchingSource{Source: newRegionSource("liar", w.from, w.to), n: 3}
		corrupter.change = func(want []chunk.ID, frames []Arrived) {
			mu.Lock()
			defer mu.Unlock()
			if len(ids) > 0 || len(frames) < 3 || !target.hasNew(frames, want) {
				return
			}
			for _, f := range frames {
				ids = append(ids, frame.ID(f.Stored))
			}
			b := frames[1].Stored
			b[len(b)-1] ^= 1
			wrong = frame.ID(b)
		}
		o := optionsFor(t, w.to, w.v1, &progressChecker{t: t}, corrupter)
		o.Streams = 1
		if err := Run(t.Context(), target, o); !errors.Is(err, ErrCorrupt) || !errors.Is(err, ErrNoSource) {
			t.Fatalf("alone: %v, want ErrCorrupt; %d frames came together", err, len(ids))
		}
		times := func(ids []chunk.ID) (n []int) {
			for _, id := range ids {
				n = append(n, target.added[id])
			}
			return n
		}
		if got := times(ids); !slices.Equal(got, []int{1, 0, 0}) {
			t.Errorf("frames of a batch with a corrupt second frame were stored %v times, want [1 0 0]", got)
		}
		if err := Run(t.Context(), target, optionsFor(t, w.to, w.v1, &progressChecker{t: t}, &batchingSource{Source: newRegionSource("honest", w.from, w.to), n: 3})); err != nil {
			t.Fatal(err)
		}
		if got := times([]chunk.ID{ids[0], wrong}); !slices.Equal(got, []int{1, 0}) {
			t.Errorf("the frame before the corrupt one and the corrupt one were stored %v times, want [1 0]", got)
		}
		w.to.Finish(out, w.v1)
		w.to.Check(w.v1, w.d1)
	})
}

// A source may resend a batch after a corrupt frame, as after a failed direct read. That only wastes bytes.
func TestResentFramesAreStoredOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in virtual time no request lags, so none is duplicated
		w := newFixture(t, 24<<20)
		again := map[chunk.ID]int{} // sizes of the valid frames that were resent
		h := &batchingSource{Source: newRegionSource("a", w.from, w.to), n: 3}
		v := w.to.View()
		out := w.to.Writer(v)
		target := &counting{Target: NewTarget(v, out), added: map[chunk.ID]int{}}
		m := &progressChecker{t: t}
		o := optionsFor(t, w.to, w.v1, m, &repairing{batchingSource: h, target: target, again: again})
		o.Streams = 1
		if err := Run(t.Context(), target, o); err != nil {
			t.Fatal(err)
		}
		bytes := int64(0)
		for id, size := range again {
			bytes += int64(size)
			if n := target.added[id]; n != 1 {
				t.Errorf("frame %s was kept %d times", id.Short(), n)
			}
		}
		if bytes == 0 || m.last.Wasted < bytes {
			t.Errorf("%d bytes were resent, %+v", bytes, m.last)
		}
		w.to.Finish(out, w.v1)
		w.to.Check(w.v1, w.d1)
	})
}

// repairing delivers the first batch of each response with its last frame corrupted, and then again intact.
type repairing struct {
	*batchingSource
	target *counting
	mu     sync.Mutex
	again  map[chunk.ID]int // guarded by mu
}

func (r *repairing) Fetch(ctx context.Context, want []chunk.ID, fn func([]Arrived) error) ([]chunk.ID, error) {
	first := true
	return r.batchingSource.Fetch(ctx, want, func(frames []Arrived) error {
		last := len(frames) - 1
		if !first || last < 1 || !r.target.hasNew(frames, want) {
			return fn(frames)
		}
		first = false
		bad := slices.Clone(frames)
		bad[last].Stored = bytes.Clone(bad[last].Stored)
		bad[last].Stored[len(bad[last].Stored)-1] ^= 1
		if err := fn(bad); !errors.Is(err, ErrCorrupt) {
			return fmt.Errorf("for a wrong frame: %w", err)
		}
		r.mu.Lock()
		for _, f := range frames[:last] {
			r.again[frame.ID(f.Stored)] = len(f.Stored)
		}
		r.mu.Unlock()
		return fn(frames)
	})
}

// A wrong chunk list from the source never corrupts the replica.
func TestWrongChunkListIsNotTrusted(t *testing.T) {
	w := smallFixture(t, 16<<20)
	corrupter := altered(newRegionSource("liar", w.from, w.to), func(n int, stored []byte, refs []chunk.Ref, p pass) error {
		if err := p(stored, refs[:1]); err != nil && !errors.Is(err, ErrCorrupt) {
			return err
		}
		return p(stored, refs) // tree nodes are in no table, so they need the correct list
	})
	if _, err := copyTo(t, w.to, w.v1, Identity{}, nil, corrupter); err == nil {
		w.to.Check(w.v1, w.d1)
	} else if !errors.Is(err, ErrCorrupt) {
		t.Fatal(err)
	}
}

// failing returns a source that calls do before each request, and fails if do fails.
func failing(s Source, do func(ctx context.Context, n int) error) *source {
	var n atomic.Int64
	return &source{Source: s, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
		if err := do(ctx, int(n.Add(1))); err != nil {
			return nil, err
		}
		return s.Fetch(ctx, want, singly(fn))
	}}
}

func TestFailedSourcesBackOff(t *testing.T) {
	broke := errors.New("connection broke")
	stall := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	for name, c := range map[string]struct {
		do   func(ctx context.Context, n int) error
		want error
	}{
		"every second request": {do: func(_ context.Context, n int) error { return map[bool]error{true: broke}[n%2 == 1] }},
		"three in a row":       {do: func(_ context.Context, n int) error { return map[bool]error{true: broke}[n > 3 && n < 7] }},
		"for ever":             {do: func(_ context.Context, n int) error { return map[bool]error{true: broke}[n > 3] }, want: broke},
		"from the start":       {do: func(context.Context, int) error { return broke }, want: broke},
		"stalls once": {do: func(ctx context.Context, n int) error {
			if n == 4 {
				return stall(ctx)
			}
			return nil
		}},
		"stalls for ever": {do: func(ctx context.Context, _ int) error { return stall(ctx) }, want: errStalled},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := smallFixture(t, 12<<20)
				var failed atomic.Int64
				src := failing(newRegionSource("a", w.from, w.to), func(ctx context.Context, n int) error {
					err := c.do(ctx, n)
					if err != nil {
						failed.Add(1)
					}
					return err
				})
				v := w.to.View()
				out := w.to.Writer(v)
				m := &progressChecker{t: t}
				o := optionsFor(t, w.to, w.v1, m, src)
				o.Streams = 1
				err := Run(t.Context(), NewTarget(v, out), o)
				if !errors.Is(err, c.want) || c.want != nil && !errors.Is(err, ErrNoSource) {
					t.Errorf("got %v, want %v", err, c.want)
				}
				if n := int(failed.Load()); n == 0 || m.last.Retries != n {
					t.Errorf("%d retries after %d requests that failed", m.last.Retries, n)
				}
			})
		})
	}
}

// A failing source is dropped even if many spans, and so their nodes, are identical.
func TestFailingSourceWithIdenticalSpans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := servetest.New(t, servetest.Memory()), servetest.New(t, servetest.Memory())
		span := servetest.NewDisk(servetest.Random(t), int(servetest.Params().Span))
		v := from.Publish(servetest.Disk(bytes.Repeat(span, 6)), servetest.Params())
		broke := errors.New("connection broke")
		h := newRegionSource("a", from, to)
		h.o.Whole = func([]chunk.Ref) bool { return false } // send only the requested nodes
		src := failing(h, func(_ context.Context, n int) error { return map[bool]error{true: broke}[n > 2] })
		view := to.View()
		out := to.Writer(view)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		if err := Run(ctx, NewTarget(view, out), optionsFor(t, to, v, &progressChecker{t: t}, src)); !errors.Is(err, broke) || !errors.Is(err, ErrNoSource) {
			t.Errorf("got %v, want %v", err, broke)
		}
	})
}

// Other sources take over from a source that dies, even if several requests fail at once.
func TestSourceDiesInTheMiddle(t *testing.T) {
	for range scale.Of(1, 2) {
		synctest.Test(t, func(t *testing.T) {
			w := smallFixture(t, 24<<20)
			at := 1 + w.r.IntN(scale.Of(6, 30))
			dying := altered(newRegionSource("dying", w.from, w.to), func(n int, stored []byte, refs []chunk.Ref, p pass) error {
				if n > at {
					return errors.New("connection broke")
				}
				return p(stored, refs)
			})
			if _, err := copyTo(t, w.to, w.v1, Identity{}, nil, dying, newRegionSource("b", w.from, w.to)); err != nil {
				t.Fatal(err)
			}
			w.to.Check(w.v1, w.d1)
		})
	}
}

func TestCancelLeavesNothingBehind(t *testing.T) {
	for range scale.Of(1, 3) {
		synctest.Test(t, func(t *testing.T) {
			w := smallFixture(t, 12<<20)
			ctx, cancel := context.WithCancel(t.Context())
			at := 1 + w.r.IntN(10)
			h := altered(newRegionSource("a", w.from, w.to), func(n int, stored []byte, refs []chunk.Ref, p pass) error {
				if n == at {
					cancel()
				}
				return p(stored, refs)
			})
			v := w.to.View()
			out := w.to.Writer(v)
			defer out.Close()
			if err := Run(ctx, NewTarget(v, out), optionsFor(t, w.to, w.v2, &progressChecker{t: t}, h, h)); !errors.Is(err, context.Canceled) {
				t.Errorf("got %v, want the context's error", err)
			}
		})
	}
}
