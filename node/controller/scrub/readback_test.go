package scrub

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/uncached"
	"loggia/node/controller/controllertest"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/scale"
	"loggia/transfer/serve/servetest"
)

// leaveRegionA removes region a from a version, so that its copy there is kept.
func (r *harness) leaveRegionA(n int) {
	r.Do(&command.VersionPut{Version: controllertest.Version(n, "b"), AllowRemoval: true})
}

// readBack runs one step, and returns how many copies are still kept.
func (r *harness) readBack() int {
	b := &readBacks{Checker: r.checker(1)}
	defer b.forget()
	b.step(r.T.Context(), r.Machine.View())
	return len(r.Machine.View().KeptCopies())
}

func TestReadBackFindsDamage(t *testing.T) {
	for _, kind := range []string{"p/", "m/"} {
		for name, damage := range map[string]func(*harness, string){"lost": (*harness).drop, "damaged": (*harness).Flip} {
			t.Run(kind+name, func(t *testing.T) {
				r := sound(t)
				damage(r, r.keys(kind)[0])
				r.leaveRegionA(1)
				for attempt := range 2 {
					if r.readBack() != 1 {
						t.Fatalf("read-back %d released the only good copy", attempt+1)
					}
				}
				r.wantDamaged(1)
				r.mustStep(r.checker(1))
				r.wantHealthy(1)
				if r.readBack() != 0 {
					t.Error("the copy is still kept")
				}
			})
		}
	}
}

// A read-back writes nothing, and reads a pack once for all disks that share it.
func TestReadBackIsShared(t *testing.T) {
	reads := func(disks int) int {
		r, d := newHarness(t), servetest.NewDisk(servetest.Random(t), scale.Of(256<<10, 2<<20))
		r.publish(0, d, true)
		for n := 1; n < disks; n++ {
			r.publish(n, d, true, r.Disks[0].Root)
		}
		for n := range disks {
			r.leaveRegionA(n)
		}
		r.Faults.Add(faults.Rule{Op: faults.Put, Err: blobstore.ErrFull})
		before := r.Faults.Calls(faults.Get)
		if kept := r.readBack(); kept != 0 {
			t.Fatalf("%d copies are kept", kept)
		}
		return r.Faults.Calls(faults.Get) - before
	}
	if one, many := reads(1), reads(8); many > one {
		t.Errorf("%d reads for 1 disk, and %d for 8 with the same content", one, many)
	}
}

// A store outage proves nothing, for or against the replica.
func TestReadBackWaitsForTheStore(t *testing.T) {
	r := sound(t)
	r.leaveRegionA(1)
	r.Faults.Add(faults.Rule{Err: blobstore.ErrUnavailable})
	if r.readBack() != 1 || r.Replica(1).Damaged() {
		t.Error("the outage was taken for a result")
	}
}

// cachingStore counts what is read, and has a page cache that hides what happens to the packs later.
type cachingStore struct {
	blobstore.Store
	pages blobstore.Store
	read  atomic.Int64
}

func (s *cachingStore) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	s.read.Add(n)
	if _, err := s.pages.Stat(ctx, key); err == nil && !uncached.Required(ctx) {
		return s.pages.Get(ctx, key, off, n)
	}
	return s.Store.Get(ctx, key, off, n)
}

func (r *harness) cachePacks() *cachingStore {
	s := &cachingStore{Store: r.Faults, pages: servetest.Memory()}
	for _, key := range append(r.keys("p/"), r.keys("m/")...) {
		r.Must(s.pages.Put(r.T.Context(), key, r.get(key)))
	}
	r.Repos.Remove(r.Key.Store)
	r.Repos.Add(r.Key.Store, s)
	return s
}

func TestReadBackReadsOnlyTheFramesOfTheDisk(t *testing.T) {
	r, large := newHarness(t), servetest.Solid(servetest.Random(t), 6<<20)
	r.publish(1, large, false)
	r.publish(2, large[:1<<20], true, r.Disks[1].Root)
	r.leaveRegionA(2)
	s := r.cachePacks()
	if kept := r.readBack(); kept != 0 {
		t.Fatalf("%d copies are kept", kept)
	}
	if n := s.read.Load(); n < 1<<20 || n > 5<<19 {
		t.Errorf("read %d bytes for a disk of 1 MiB", n)
	}
}

func TestThePageCacheHidesNoDamage(t *testing.T) {
	flipDirectory := func(r *harness, key string) {
		b := r.get(key)
		b[len(b)-30] ^= 1
		r.put(key, b)
	}
	readBack := func(r *harness) {
		r.leaveRegionA(1)
		r.readBack()
	}
	verify := func(r *harness) {
		_, _, err := r.check(r.checker(1), v1.CheckRequest{})
		r.Must(err)
	}
	for name, c := range map[string]struct {
		kind   string
		damage func(*harness, string)
		read   func(*harness)
	}{
		"read-back of data":        {"p/", (*harness).Flip, readBack},
		"read-back of a tree":      {"m/", (*harness).Flip, readBack},
		"read-back of a directory": {"p/", flipDirectory, readBack},
		"scrub":                    {"p/", (*harness).Flip, verify},
	} {
		t.Run(name, func(t *testing.T) {
			r := sound(t)
			r.cachePacks()
			c.damage(r, r.keys(c.kind)[0])
			c.read(r)
			r.wantDamaged(1)
		})
	}
}

func TestFailedReadBackKeepsAMarkedCopyAgain(t *testing.T) {
	r := sound(t)
	r.leaveRegionA(1)
	k := r.Machine.View().KeptCopies()[0].Repository
	if r.readBack() != 0 {
		t.Fatal("the copy is still kept")
	}
	collector := r.Machine.View().Nodes("a")[0].ID
	row := r.Do(&command.RepositoryClaim{Repository: k, Node: collector, Lease: lease}).Value.(*gallery.Repository)
	claim := row.Claim.Epoch
	r.Do(&command.RepositoryCondemn{Repository: k, Epoch: row.Epoch, Claim: claim, List: digest.Of(nil), Marked: claim, Began: claim})
	r.Now = r.Now.Add(time.Second)
	epoch := r.Machine.View().Repository(k).Condemned.Epoch
	r.Do(&command.RepositorySweep{Repository: k, Claim: claim, Epoch: epoch, Grace: time.Second, ReadBack: true})

	r.Faults.Add(faults.Rule{Op: faults.Get, Contains: "/p/", Err: blobstore.ErrForbidden})
	if r.readBack() != 1 {
		t.Error("the sweep still waits for the read-back")
	}
	r.Faults.Heal()
	if r.readBack() != 0 {
		t.Error("the copy is still kept after the fault")
	}
}
