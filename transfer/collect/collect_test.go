package collect_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/scale"
	"loggia/transfer/collect"
	"loggia/transfer/pack"
	"loggia/transfer/serve/servetest"
)

// series publishes n versions, each a change of the one before.
func (g *harness) series(n, size int) {
	d := servetest.NewDisk(g.rnd, size)
	g.publish(version(1), d)
	for i := 2; i <= n; i++ {
		d = servetest.Change(g.rnd, d, 20)
		g.publish(version(i), d, version(i-1))
	}
}

func TestDeletesUnreferencedData(t *testing.T) {
	stores := map[string]blobstore.Store{"folder": servetest.Folder(t)}
	if scale.Full { // the next test uses a memory store too
		stores["memory"] = servetest.Memory()
	}
	for name, store := range stores {
		t.Run(name, func(t *testing.T) { deletesUnreferencedData(t, store) })
	}
}

// A pack that consists mostly of its directory must not be rewritten in every run. This seed produces one.
func TestDirectoryDoesNotCountAsDeadData(t *testing.T) {
	t.Setenv("LOGGIA_SEED", "10351267699474633204")
	deletesUnreferencedData(t, servetest.Memory())
}

func deletesUnreferencedData(t *testing.T, s blobstore.Store) {
	g := newHarness(t, s)
	g.series(4, 12<<20)
	_, before := g.keys()
	first := g.mustCollect() // collects only the leftovers of publishing
	g.check()
	g.remove(version(1))
	g.remove(version(2))
	r := g.mustCollect()
	g.check()
	_, after := g.keys()
	if r.Unaccounted != 0 || first.Unaccounted != 0 || after >= before {
		t.Errorf("from %d to %d bytes, reports %+v, %+v", before, after, first, r)
	}
	if fresh := g.fresh(); float64(after) > 1.3*float64(fresh) {
		t.Errorf("%d bytes are left, a fresh store has %d", after, fresh)
	}
	again := g.mustCollect()
	if again.GarbageBytes > 200<<10 || again.Compacted > 0 {
		t.Errorf("the next run finds more: %+v", again)
	}
	g.remove(version(3))
	g.remove(version(4))
	g.mustCollect()
	g.mustCollect()
	if keys, _ := g.keys(); len(keys) > 2 {
		t.Errorf("%d keys are left in an empty repository: %v", len(keys), keys[:3])
	}
}

func TestKeepsPacksOfOpenLeases(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	g.series(1, 4<<20)
	w := g.Writer(g.View())
	content := []byte(strings.Repeat("what an open upload has brought", 100))
	g.must(w.PutNode(t.Context(), digest.Of(content), content))
	g.must(w.Flush(t.Context()))
	epoch := w.Epoch()
	g.must(w.Close())
	dir := g.Repo.Keys.Packs(pack.Nodes, epoch)
	has := func() bool {
		keys, _ := g.keys()
		return slices.ContainsFunc(keys, func(k string) bool { return strings.HasPrefix(k, dir) })
	}
	g.open = []uint64{epoch}
	g.mustCollect()
	if !has() {
		t.Fatal("the pack of an open lease was deleted")
	}
	g.open = nil
	g.mustCollect()
	if has() {
		t.Fatal("the pack of an ended lease was kept")
	}
	g.check()
}

func TestStopsWithoutADelete(t *testing.T) {
	pick := func(g *harness, kind string) string {
		keys, _ := g.keys()
		i := slices.IndexFunc(keys, func(k string) bool { return strings.HasPrefix(k, g.Repo.Keys.Prefix()+kind) })
		return keys[i]
	}
	for name, tc := range map[string]struct {
		plant func(g *harness, f *faults.Store)
		want  error
	}{
		"a pack is gone":  {func(g *harness, _ *faults.Store) { g.must(g.Store.Delete(t.Context(), pick(g, "p/"))) }, collect.ErrLost},
		"a pack is short": {func(g *harness, _ *faults.Store) { g.must(g.Store.Put(t.Context(), pick(g, "p/"), []byte("short"))) }, collect.ErrLost},
		"the trees are gone": {func(g *harness, _ *faults.Store) {
			keys, _ := g.keys()
			for _, k := range keys {
				if strings.HasPrefix(k, g.Repo.Keys.Prefix()+"m/") {
					g.must(g.Store.Delete(t.Context(), k))
				}
			}
		}, collect.ErrUnreadable},
		"the segments lack a disk": {func(g *harness, _ *faults.Store) { g.Live = g.Live[1:] }, collect.ErrUnreadable},
		"the listing fails half-way": {func(_ *harness, f *faults.Store) {
			f.Add(faults.Rule{Op: faults.List, Err: blobstore.ErrUnavailable, After: 3})
		}, collect.ErrListing},
		"the store is unavailable": {func(_ *harness, f *faults.Store) { f.Add(faults.Rule{Op: faults.Get, Err: blobstore.ErrUnavailable}) }, blobstore.ErrUnavailable},
		"the state is older than the store": {func(g *harness, _ *faults.Store) {
			g.must(g.Store.Put(t.Context(), g.Repo.Keys.Pack(pack.Data, g.Epoch+100, digest.Of(nil)), []byte("x")))
		}, collect.ErrForeign},
		"a disk vanished without a delete": {func(g *harness, _ *faults.Store) { delete(g.disks, version(1)); delete(g.disks, version(2)) }, collect.ErrUnaccounted},
	} {
		t.Run(name, func(t *testing.T) {
			f := faults.New(servetest.Memory())
			g := newHarness(t, f)
			g.publish("other", servetest.NewDisk(g.rnd, 1<<20))
			g.series(2, 2<<20)
			tc.plant(g, f)
			deletes := f.Calls(faults.Delete)
			_, err := g.collect()
			wantStop(t, err, tc.want)
			if n := f.Calls(faults.Delete); n != deletes {
				t.Errorf("%d deletes", n-deletes)
			}
			if !g.condemned.List.IsZero() {
				t.Error("a list was committed")
			}
		})
	}
}

// A pack that the listing omits is not treated as lost.
func TestLaggingListing(t *testing.T) {
	lag := &lagging{Store: servetest.Memory()}
	g := newHarness(t, lag)
	g.series(2, 2<<20)
	keys, _ := g.keys()
	lag.hide = keys[slices.IndexFunc(keys, func(k string) bool { return strings.HasPrefix(k, g.Repo.Keys.Prefix()+"p/") })]
	g.remove(version(1))
	g.mustCollect()
	g.check()
}

type lagging struct {
	blobstore.Store
	hide string
}

func (l *lagging) List(ctx context.Context, prefix, after string, fn func(blobstore.Info) error) error {
	return l.Store.List(ctx, prefix, after, func(i blobstore.Info) error {
		if i.Key == l.hide {
			return nil
		}
		return fn(i)
	})
}

func TestOperatorAccepts(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	g.series(2, 2<<20)
	delete(g.disks, version(1))
	delete(g.disks, version(2))
	_, err := g.collect()
	wantStop(t, err, collect.ErrUnaccounted)
	g.accept = true
	g.mustCollect()
	if keys, _ := g.keys(); slices.ContainsFunc(keys, func(k string) bool { return strings.HasPrefix(k, g.Repo.Keys.Prefix()+"p/") }) {
		t.Error("packs are left")
	}
}

// Two collectors that both assume they hold the lease compute the same list, and sweeping it twice is harmless.
func TestTwoCollectors(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	g.compact = false
	g.series(3, scale.Of(3<<20, 8<<20))
	g.remove(version(1))
	s := g.state()
	var lists []digest.Digest
	for range 2 {
		r, w := g.begin()
		g.must(r.Survey(t.Context(), s))
		c, err := r.Condemn(t.Context())
		g.must(err)
		lists = append(lists, c.List)
		g.commit(c, w.Epoch())
		g.must(errors.Join(r.Close(), w.Close()))
		s.Open = append(s.Open, w.Epoch())
		if len(lists) == 1 {
			g.Live = s.Segments // hide the first collector's result from the second
		}
	}
	if lists[0] != lists[1] {
		t.Errorf("lists %v", lists)
	}
	testDisk := g.condemned
	g.must(g.sweep())
	g.condemned = testDisk
	wantStop(t, g.sweepList(testDisk.claim, testDisk.List), collect.ErrList) // the sweep deleted the list
	g.check()
}

// Invariant D2: chunks that were dead when marked are kept if a replica that needs them is completed afterwards.
func TestCompletedAfterTheMark(t *testing.T) {
	for name, compact := range map[string]bool{"compacting": true, "not compacting": false} {
		t.Run(name, func(t *testing.T) { completedAfterTheMark(t, servetest.Memory(), compact) })
	}
}

func completedAfterTheMark(t *testing.T, s blobstore.Store, compact bool) {
	g := newHarness(t, s)
	g.compact = compact
	g.series(3, scale.Of(3<<20, 8<<20))
	old := g.disks[version(1)]
	g.remove(version(1))
	r, w := g.begin()
	defer w.Close()
	defer r.Close()
	g.must(r.Survey(t.Context(), g.state()))
	// Published again: the index still knows every chunk.
	g.disks["again"] = old
	g.must(r.Renew(t.Context(), g.state()))
	c, err := r.Condemn(t.Context())
	g.must(err)
	if !c.List.IsZero() {
		g.commit(c, w.Epoch())
	}
	g.must(g.sweep())
	g.check()
}

// The remains of a lost replica are not garbage, because they may be the last copy.
func TestKeepsIncompleteReplicas(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	g.series(1, 2<<20)
	lost := g.disks[version(1)]
	keys, _ := g.keys()
	gone := keys[slices.IndexFunc(keys, func(k string) bool { return strings.HasPrefix(k, g.Repo.Keys.Prefix()+"p/") })]
	g.must(g.Store.Delete(t.Context(), gone))
	r, w := g.begin()
	defer w.Close()
	defer r.Close()
	s := g.state()
	s.Whole, s.Wanted = nil, []collect.Disk{{Name: "lost", Root: lost.Root, Table: lost.Table}}
	err := r.Survey(t.Context(), s)
	wantStop(t, err, collect.ErrLost) // a segment still lists the pack; a scrub must remove it first
	if rep := r.Report(); rep.Garbage > int64(len(keys)) {
		t.Errorf("report %+v", rep)
	}
}

func TestSweepRefuses(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	g.series(2, 2<<20)
	keys, _ := g.keys()
	w := g.Writer(nil)
	defer w.Close()
	live := strings.TrimPrefix(keys[slices.IndexFunc(keys, func(k string) bool { return strings.HasPrefix(k, g.Repo.Keys.Prefix()+"p/") })], g.Repo.Keys.Prefix())
	segment := strings.TrimPrefix(g.Repo.Keys.Segment(g.Live[0].Epoch, g.Live[0].ID), g.Repo.Keys.Prefix())
	for _, key := range []string{live, segment, "loggia.json", "p/1/2"} {
		id, err := w.PutCondemned(t.Context(), collect.NewList([]string{key}).Encode())
		g.must(err)
		wantStop(t, g.sweepList(w.Epoch(), id), collect.ErrList)
		g.must(g.Store.Put(t.Context(), g.Repo.Keys.Condemned(w.Epoch(), id), []byte("changed")))
		wantStop(t, g.sweepList(w.Epoch(), id), collect.ErrList)
	}
	g.check()
}

// Garbage that exceeds one run's limit remains explained, so later runs need no operator.
func TestGarbageBeyondOneRun(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	g.compact, g.most = false, 3
	g.publish(version(1), servetest.NewDisk(g.rnd, 4<<20))
	g.publish(version(2), g.noise(scale.Of(48<<20, 96<<20))) // packs for at least 3 runs
	g.remove(version(2))
	before, _ := g.keys()
	for runs := 1; ; runs++ {
		r := g.mustCollect()
		if r.Unaccounted > 0 {
			t.Errorf("run %d: %d packs are not explained", runs, r.Unaccounted)
		}
		if r.Garbage == 0 {
			if runs < 4 {
				t.Fatalf("all went in %d runs", runs)
			}
			break
		}
		if runs > len(before) {
			t.Fatal("the collection does not converge")
		}
	}
	if _, bytes := g.keys(); float64(bytes) > 1.3*float64(g.fresh()) {
		t.Errorf("%d bytes are left, a fresh store has %d", bytes, g.fresh())
	}
	g.check()
}

// undeletableStore refuses to delete some keys.
type undeletableStore struct {
	blobstore.Store
	has string
}

func (h undeletableStore) Delete(ctx context.Context, key string) error {
	if strings.Contains(key, h.has) {
		return blobstore.ErrForbidden
	}
	return h.Store.Delete(ctx, key)
}

// An object that cannot be deleted does not block the others, and the collection ends.
func TestUndeletableObjects(t *testing.T) {
	g := newHarness(t, undeletableStore{servetest.Memory(), "/m/"})
	g.series(2, 2<<20)
	g.remove(version(1))
	g.remove(version(2))
	count := func(kind string) (n int) {
		keys, _ := g.keys()
		for _, k := range keys {
			if strings.HasPrefix(k, g.Repo.Keys.Prefix()+kind) {
				n++
			}
		}
		return n
	}
	trees := count("m/")
	_, err := g.collect()
	wantStop(t, err, collect.ErrKept)
	if count("p/") != 0 || trees == 0 || count("m/") != trees {
		t.Errorf("%d packs are left, and %d of %d packs of trees", count("p/"), count("m/"), trees)
	}
}

// crashing simulates a crash by failing all writes after a given number.
type crashing struct {
	blobstore.Store
	left atomic.Int64 // writes that still succeed
}

var errCrashed = errors.New("the process is gone")

func (c *crashing) Put(ctx context.Context, key string, data []byte) error {
	if c.left.Add(-1) < 0 {
		return errCrashed
	}
	return c.Store.Put(ctx, key, data)
}

func (c *crashing) Delete(ctx context.Context, key string) error {
	if c.left.Add(-1) < 0 {
		return errCrashed
	}
	return c.Store.Delete(ctx, key)
}

// A collection crashes at each of its writes and deletes in turn. All disks stay readable, and the next collection
// finishes the work.
func TestCrashAtEveryWrite(t *testing.T) {
	for n := int64(0); crashAfter(t, servetest.Memory(), n); n++ {
	}
}

// crashAfter crashes a collection after n writes and deletes. It reports whether the collection was interrupted.
func crashAfter(t *testing.T, below blobstore.Store, n int64) bool {
	const forever = 1 << 40
	s := &crashing{Store: below}
	s.left.Store(forever)
	g := newHarness(t, s)
	g.series(2, 1<<20)
	g.remove(version(1))
	s.left.Store(n)
	_, err := g.collect()
	s.left.Store(forever)
	g.check()
	g.mustCollect()
	g.check()
	if r := g.mustCollect(); r.GarbageBytes > 100<<10 {
		t.Errorf("after a crash at write %d garbage is left: %+v", n, r)
	}
	if err != nil && !errors.Is(err, errCrashed) {
		t.Fatalf("crash at write %d: %v", n, err)
	}
	if err == nil && n < 4 {
		t.Errorf("a collection made only %d writes", n)
	}
	return err != nil
}

// If the list is missing or corrupt, the sweep deletes nothing. The next run frees the listed packs without an operator,
// although their tombstones are gone by then.
func TestLostListDoesNotBlockCollection(t *testing.T) {
	for name, lose := range map[string]func(g *harness, key string) error{
		"gone": func(g *harness, key string) error { return g.Store.Delete(t.Context(), key) },
		"damaged": func(g *harness, key string) error {
			return g.Store.Put(t.Context(), key, []byte("loggia condemned keys 1\n"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := newHarness(t, servetest.Memory())
			g.series(2, 10<<20)
			g.publish("other", g.noise(1<<20))
			g.remove(version(1))
			g.remove(version(2))
			r, w := g.begin()
			defer w.Close()
			defer r.Close()
			g.must(r.Survey(t.Context(), g.state()))
			c, err := r.Condemn(t.Context())
			g.must(err)
			g.commit(c, w.Epoch())
			g.must(lose(g, g.Repo.Keys.Condemned(w.Epoch(), c.List)))
			before, _ := g.keys()

			wantStop(t, g.sweep(), collect.ErrNoList)
			if after, _ := g.keys(); len(after) != len(before) {
				t.Errorf("from %d to %d keys", len(before), len(after))
			}
			g.condemned.Condemned, g.deleted = collect.Condemned{}, nil // end the collection, as the state machine would
			g.mustCollect()
			g.check()
			if _, bytes := g.keys(); bytes > 3<<20 {
				t.Errorf("%d bytes are left of a MiB", bytes)
			}
		})
	}
}

// A temporary store failure does not end a collection.
func TestUnavailableListIsRetried(t *testing.T) {
	f := faults.New(servetest.Memory())
	g := newHarness(t, f)
	g.series(2, 2<<20)
	g.remove(version(1))
	r, w := g.begin()
	defer w.Close()
	defer r.Close()
	g.must(r.Survey(t.Context(), g.state()))
	c, err := r.Condemn(t.Context())
	g.must(err)
	g.commit(c, w.Epoch())
	f.Add(faults.Rule{Op: faults.Get, Err: blobstore.ErrUnavailable})
	if err := g.sweep(); !errors.Is(err, blobstore.ErrUnavailable) || errors.Is(err, collect.ErrNoList) {
		t.Errorf("got %v", err)
	}
	f.Heal()
	g.must(g.sweep())
	g.check()
}
