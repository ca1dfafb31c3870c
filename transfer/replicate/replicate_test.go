package replicate

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/scale"
	"loggia/transfer/chunk"
	"loggia/transfer/intake"
	"loggia/transfer/pack"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
)

func TestCopiesOnlyWhatIsMissing(t *testing.T) {
	w := newFixture(t, scale.Of(24<<20, 48<<20))
	h := newRegionSource("a", w.from, w.to)
	p, err := copyTo(t, w.to, w.v1, Identity{}, nil, h)
	if err != nil {
		t.Fatal(err)
	}
	w.to.Check(w.v1, w.d1)
	full := p.Wire
	if sent := h.stored.Load(); sent != p.Wire {
		t.Errorf("%d bytes sent, progress says %d", sent, p.Wire)
	}
	if full > w.v1.New+w.v1.New/50+1<<20 {
		t.Errorf("%d bytes for a disk of %d stored", full, w.v1.New)
	}
	h = newRegionSource("a", w.from, w.to)
	p, err = copyTo(t, w.to, w.v2, identity(w.v1), nil, h)
	if err != nil {
		t.Fatal(err)
	}
	w.to.Check(w.v2, w.d2)
	t.Logf("v1 %d bytes of %d new, v2 %d of %d, %d requests", full, w.v1.New, p.Wire, w.v2.New, h.asked.Load())
	if p.Wire > w.v2.New+w.v2.New/4+1<<20 {
		t.Errorf("%d bytes for a difference of %d", p.Wire, w.v2.New)
	}
	h = newRegionSource("a", w.from, w.to)
	if p, err = copyTo(t, w.to, w.v2, Identity{}, nil, h); err != nil || h.asked.Load() != 0 || p.Wire != 0 {
		t.Errorf("again: %d requests, %+v, %v", h.asked.Load(), p, err)
	}
}

func TestCopyInsideARegion(t *testing.T) {
	w := smallFixture(t, 16<<20)
	local := serve.Local{View: w.from.View(), Options: serve.Options{Pool: w.from.Reads, Decoder: w.to.Decoder, Encoder: w.to.Encoder}, Label: "slot"}
	if _, err := copyTo(t, w.to, w.v2, Identity{}, nil, OneByOne(local)); err != nil {
		t.Fatal(err)
	}
	w.to.Check(w.v2, w.d2)
}

func TestHoleDisk(t *testing.T) {
	from, to := servetest.New(t, servetest.Memory()), servetest.New(t, servetest.Memory())
	d := make(servetest.Disk, 5<<20)
	v := from.Publish(d, servetest.Params())
	if _, err := copyTo(t, to, v, Identity{}, nil, newRegionSource("a", from, to)); err != nil {
		t.Fatal(err)
	}
	to.Check(v, d)
}

// partial returns a source that lacks the chunks for which lacks returns true.
func partial(s Source, lacks func(chunk.ID) bool) *source {
	return &source{Source: s, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
		var there, missing []chunk.ID
		for _, id := range want {
			if lacks(id) {
				missing = append(missing, id)
			} else {
				there = append(there, id)
			}
		}
		if len(there) == 0 {
			return missing, nil
		}
		more, err := s.Fetch(ctx, there, singly(fn))
		return append(missing, more...), err
	}}
}

func TestPartialSources(t *testing.T) {
	w := smallFixture(t, 48<<20)
	h := newRegionSource("a", w.from, w.to)
	h.o.Whole = func([]chunk.Ref) bool { return false } // send only the requested chunks
	all := func(chunk.ID) bool { return true }
	third := func(n byte) func(chunk.ID) bool { return func(id chunk.ID) bool { return id[0]%3 != n } }
	sources := []Source{partial(h, third(0)), partial(h, all), partial(h, third(1)), partial(h, third(2))}
	if _, err := copyTo(t, w.to, w.v1, Identity{}, nil, sources...); err != nil {
		t.Fatal(err)
	}
	w.to.Check(w.v1, w.d1)
	if _, err := copyTo(t, w.to, w.v2, Identity{}, nil, sources[:3]...); !errors.Is(err, ErrNoSource) {
		t.Errorf("without a third: %v, want ErrNoSource", err)
	}
}

// Two regions that replicate several disks from each other do not deadlock on memory, because sending, receiving and
// packing use separate pools.
func TestRunsThatShareLittleMemory(t *testing.T) {
	w := smallFixture(t, 24<<20)
	back := w.to.Publish(servetest.Scaled(w.r, smallSize, 24<<20), servetest.Params())
	var all sync.WaitGroup
	run := func(from, to *servetest.Region, d intake.Result) {
		h := newRegionSource("a", from, to)
		h.o.Whole = func([]chunk.Ref) bool { return false }
		v := to.View()
		out := to.Writer(v)
		o := optionsFor(t, to, d, &progressChecker{t: t}, h, h)
		all.Go(func() {
			if err := Run(t.Context(), NewTarget(v, out), o); err != nil {
				t.Error(err)
			}
			out.Close()
		})
	}
	for range 3 {
		run(w.from, w.to, w.v2)
		run(w.to, w.from, back)
	}
	all.Wait()
}

func TestTargetErrorsAreNotBlamedOnSources(t *testing.T) {
	w := smallFixture(t, 24<<20)
	w.to = servetest.New(t, faults.New(servetest.Memory(), faults.Rule{Op: faults.Put, From: 2, Err: blobstore.ErrFull}))
	v := w.to.View()
	out := w.to.Writer(v)
	err := Run(t.Context(), NewTarget(v, out), optionsFor(t, w.to, w.v1, &progressChecker{t: t}, newRegionSource("a", w.from, w.to)))
	if err == nil { // most of a small disk fits into packs that are not uploaded yet
		err = out.Flush(t.Context())
	}
	if !errors.Is(err, blobstore.ErrFull) || errors.Is(err, ErrNoSource) {
		t.Errorf("got %v, want that the store is full", err)
	}
}

// The next lease adopts the durable packs of an interrupted run, and downloads only the rest.
func TestResume(t *testing.T) { synctest.Test(t, resumeAfterCrashes) }

func resumeAfterCrashes(t *testing.T) {
	w := newFixture(t, scale.Of(32<<20, 64<<20))
	needed := downloadSize(t, w.from, w.v2)
	var adopt []uint64
	total := int64(0)
	const crashes = 4
	for range crashes {
		ctx, cancel := context.WithCancel(t.Context())
		var left atomic.Int64
		left.Store(w.r.Int64N(needed / crashes))
		h := newRegionSource("a", w.from, w.to)
		dying := altered(h, func(_ int, stored []byte, refs []chunk.Ref, pass pass) error {
			if left.Add(-int64(len(stored))) < 0 {
				time.Sleep(time.Millisecond) // in virtual time, so that the earlier frames are stored however busy the machine is
				cancel()
				return ctx.Err()
			}
			return pass(stored, refs)
		})
		v := w.to.View()
		out := w.to.Writer(v, adopt...)
		o := optionsFor(t, w.to, w.v2, &progressChecker{t: t}, dying)
		o.Streams = 1
		if err := Run(ctx, NewTarget(v, out), o); !errors.Is(err, context.Canceled) {
			t.Fatalf("the copy was not interrupted: %v", err)
		}
		if err := out.Flush(t.Context()); err != nil { // so that only the frames in flight are lost
			t.Fatal(err)
		}
		adopt = append(adopt, out.Epoch())
		out.Close()
		cancel()
		total += h.stored.Load()
	}
	h := newRegionSource("a", w.from, w.to)
	if _, err := copyTo(t, w.to, w.v2, Identity{}, adopt, h); err != nil {
		t.Fatal(err)
	}
	w.to.Check(w.v2, w.d2)
	total += h.stored.Load()
	again := total - needed
	t.Logf("%d bytes sent for %d needed: %d again for each of %d ends", total, needed, again/crashes, crashes)
	if again > crashes<<20 {
		t.Errorf("%d bytes were sent again", again)
	}
}

// hastenRecorder counts the calls of Hasten and Add.
type hastenRecorder struct {
	Target
	mu              sync.Mutex
	hastened, added int // guarded by mu
	before          int // the value of added when Hasten was called
}

func (h *hastenRecorder) Add(ctx context.Context, kind pack.Kind, lane uint64, stored []byte, id chunk.ID, plain uint32, refs []chunk.Ref) error {
	h.mu.Lock()
	h.added++
	h.mu.Unlock()
	return h.Target.Add(ctx, kind, lane, stored, id, plain, refs)
}

func (h *hastenRecorder) Hasten() {
	h.mu.Lock()
	h.hastened++
	h.before = h.added
	h.mu.Unlock()
	h.Target.Hasten()
}

// Hasten is called once, when all remaining data is in flight but has not arrived.
func TestHastenIsCalledOnceNearEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in virtual time, responses arrive only when the dispatcher is idle
		w := newFixture(t, 24<<20)
		v := w.to.View()
		out := w.to.Writer(v)
		target := &hastenRecorder{Target: NewTarget(v, out)}
		h := newRegionSource("a", w.from, w.to)
		late := &source{Source: h, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
			time.Sleep(time.Millisecond) // virtual time
			return h.Fetch(ctx, want, singly(fn))
		}}
		o := optionsFor(t, w.to, w.v1, &progressChecker{t: t}, late)
		o.Streams = 1 // the last request starts after all others have ended
		if err := Run(t.Context(), target, o); err != nil {
			t.Fatal(err)
		}
		if target.hastened != 1 || target.before == 0 || target.before >= target.added {
			t.Errorf("Hasten was called %d times, after %d of %d frames", target.hastened, target.before, target.added)
		}
		w.to.Finish(out, w.v1)
		w.to.Check(w.v1, w.d1)
	})
}
