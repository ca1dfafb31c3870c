package collect_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"loggia/blobstore"
	"loggia/testing/harness/faults"
	"loggia/transfer/collect"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// damagedReplicas makes all disks count as replicas that may lack chunks.
func damagedReplicas(s *collect.State) { s.Partial, s.Whole = s.Whole, nil }

// A pack outside the index stays while a disk lacks one of its chunks. A purge copies them, and deletes the pack.
func TestUnindexedPackWithNeededChunks(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	g.publish("one", g.noise(2<<20))
	needed := g.packs()[0]
	g.publish("gone", g.noise(2<<20))
	g.remove("gone")
	g.drop(needed, false)
	g.adjust = damagedReplicas
	for range 2 {
		if r := g.mustCollect(); !slices.Equal(r.Spared, []string{needed}) || !slices.Equal(g.packs(), r.Spared) {
			t.Fatalf("spared %q, left %q, want only %s", r.Spared, g.packs(), needed)
		}
	}
	g.purge = true
	if r := g.mustCollect(); len(r.Spared) > 0 || slices.Contains(g.packs(), needed) {
		t.Errorf("after a purge: spared %q, left %q", r.Spared, g.packs())
	}
	g.check()
}

// The index has a row for each chunk of an unindexed pack, but only a read shows whether that copy is intact.
func TestUnindexedDuplicate(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		g := newHarness(t, servetest.Memory())
		older, newer := g.publishTwice(2 << 20)
		g.drop(older[0], false)
		if damaged {
			g.flip(newer[0])
		}
		r := g.mustCollect()
		if stays := slices.Contains(g.packs(), older[0]); stays != damaged || (len(r.Damaged) == 1) != damaged {
			t.Errorf("the indexed copy is damaged: %t, but the other stays: %t; %+v", damaged, stays, r)
		}
	}
}

// A pack that cannot be read now may have anything.
func TestUnreadableUnindexedPackStays(t *testing.T) {
	f := faults.New(servetest.Memory())
	g := newHarness(t, f)
	older, _ := g.publishTwice(2 << 20)
	g.drop(older[0], false)
	f.Add(faults.Rule{Op: faults.Get, Prefix: older[0], Err: blobstore.ErrNotFound})
	if g.mustCollect(); !slices.Contains(g.packs(), older[0]) {
		t.Error("it was deleted")
	}
	f.Heal()
	if g.mustCollect(); slices.Contains(g.packs(), older[0]) {
		t.Error("it stays although its chunks are intact elsewhere")
	}
}

// Objects under a lease that this cluster never granted stop a run, unless they are older than the history of leases.
func TestObjectsOfAnotherWriter(t *testing.T) {
	for name, c := range map[string]struct {
		granted, collection, old, accept, stops bool
	}{
		"no such lease":           {stops: true},
		"the lease of a GC run":   {granted: true, collection: true, stops: true},
		"an abandoned upload":     {granted: true},
		"before the history":      {old: true},
		"accepted by an operator": {accept: true},
	} {
		t.Run(name, func(t *testing.T) {
			g := newHarness(t, servetest.Memory())
			g.publish("ours", g.noise(1<<20))
			ours, live, since := g.packs(), g.Live, g.Epoch
			g.publish("theirs", g.noise(1<<20))
			all, epoch := g.packs(), g.Epoch
			delete(g.disks, "theirs")
			g.Live, g.accept = live, c.accept
			g.adjust = func(s *collect.State) {
				s.LeasesSince, s.Leases = since, map[uint64]bool{}
				if c.granted {
					s.Leases[epoch] = c.collection
				}
				if c.old {
					s.LeasesSince = epoch
				}
			}
			_, err := g.collect()
			want := ours
			if c.stops {
				wantStop(t, err, collect.ErrUnaccounted)
				want = all
			} else {
				g.must(err)
			}
			if !slices.Equal(g.packs(), want) {
				t.Errorf("left %q, want %q", g.packs(), want)
			}
		})
	}
}

// Old packs stay if the store has not kept what compaction wrote.
func TestCompactedPacksAreReadBack(t *testing.T) {
	f := faults.New(servetest.Memory())
	g := newHarness(t, f)
	d := g.noise(4 << 20)
	g.publish(version(1), d)
	g.publish(version(2), d[:1<<20], version(1))
	g.remove(version(1))
	g.purge = true
	f.Add(faults.Rule{Op: faults.Put, Prefix: g.Repo.Keys.Prefix() + "p/", Damage: true, Flip: 1000})
	_, err := g.collect()
	wantStop(t, err, repository.ErrDamaged)
	g.check()
	f.Heal()
	if r := g.mustCollect(); r.Compacted == 0 {
		t.Errorf("%+v", r)
	}
	g.check()
}

// A purge names a damaged pack from which it cannot copy the live chunks.
func TestPurgeNamesWhatItCannotErase(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	d := g.noise(4 << 20)
	g.publish(version(1), d)
	mixed := g.packs()
	g.publish(version(2), d[:3<<20], version(1))
	g.remove(version(1))
	// Frames are compressed in parallel and stored in any order, so only its content finds one that is still needed.
	g.flipAt(mixed[0], func(b []byte) int { return bytes.Index(b, d[:32]) })
	g.purge = true
	if r := g.mustCollect(); !slices.Equal(r.Spared, mixed) || !slices.Contains(g.packs(), mixed[0]) {
		t.Errorf("spared %q, left %q, want %q", r.Spared, g.packs(), mixed)
	}
}

// A deleted disk whose tree is lost explains garbage of about its own size, but no more.
func TestDeletedDiskWithoutItsTree(t *testing.T) {
	for _, forgotten := range []bool{false, true} {
		g := newHarness(t, servetest.Memory())
		g.publish("damaged", g.noise(256<<10))
		keys, _ := g.keys()
		g.must(g.Store.Delete(t.Context(), keys[slices.IndexFunc(keys, func(k string) bool { return strings.Contains(k, "/m/") })]))
		own := g.packs()
		g.publish("other", g.noise(2<<20))
		g.remove("damaged")
		if forgotten {
			delete(g.disks, "other")
			_, err := g.collect()
			wantStop(t, err, collect.ErrUnaccounted)
		} else if g.mustCollect(); slices.Contains(g.packs(), own[0]) {
			t.Error("its pack is left")
		}
	}
}
