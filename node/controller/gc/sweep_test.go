package gc

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
	"loggia/testing/harness/faults"
	"loggia/transfer/serve/servetest"
)

// packs returns the keys of the repository's packs, except for some.
func (r *harness) packs(except ...string) []string {
	data, _ := r.Objects("p/")
	nodes, _ := r.Objects("m/")
	return slices.DeleteFunc(append(data, nodes...), func(key string) bool { return slices.Contains(except, key) })
}

// halfDead returns a repository whose first pack is half garbage.
func halfDead(t *testing.T) *harness {
	r := newHarness(t)
	d := servetest.Solid(servetest.Random(t), 2<<20)
	r.Publish(1, d)
	r.Publish(2, d[:1<<20], r.Disks[1].Root)
	r.Remove(1)
	return r
}

// The replacements are lost during the grace period, and nobody has noticed. Another node sweeps, and no repair runs.
func TestPackReturnsIfItsReplacementIsLost(t *testing.T) {
	// Each returns a repository, and the packs that are no replacements.
	runs := map[string]func(*testing.T) (*harness, []string){
		"defragmentation": func(t *testing.T) (*harness, []string) { r := aged(t); return r, r.packs() },
		"compaction":      func(t *testing.T) (*harness, []string) { r := halfDead(t); return r, r.packs() },
		"purge": func(t *testing.T) (*harness, []string) {
			r := halfDead(t)
			r.Do(&command.RepositoryAsk{Region: "b", Purge: true})
			return r, r.packs()
		},
		"duplicates": func(t *testing.T) (*harness, []string) {
			r := newHarness(t)
			d := servetest.Solid(servetest.Random(t), 256<<10)
			r.Publish(1, d)
			old := r.packs()
			r.Publish(2, bytes.Clone(d))
			nodes, _ := r.Objects("m/")
			return r, append(old, nodes...)
		},
	}
	losses := map[string]func(*harness, string){
		"deleted": func(r *harness, key string) { r.Must(r.Faults.Delete(r.T.Context(), key)) },
		"corrupt": (*harness).Flip,
	}
	for run, prepare := range runs {
		for loss, lose := range losses {
			t.Run(run+"/"+loss, func(t *testing.T) {
				r, old := prepare(t)
				r.step()
				for _, key := range r.packs(old...) {
					lose(r, key)
				}
				o := r.o
				o.Self, o.Claims = controllertest.Node(2), r.Claims(2)
				r.Loop = New(o)
				r.step()
				if row := r.Row(); row.Last.Reason != gallery.CollectionUnreadable || !row.RepairQueued() {
					t.Errorf("%+v, repair %+v", row.Last, row.Repair)
				}
				r.check()
			})
		}
	}
}

// The frames are intact, but the index could not be rebuilt from the new pack.
func TestReplacementNeedsItsDirectory(t *testing.T) {
	r := halfDead(t)
	old := r.packs()
	r.step()
	key := r.packs(old...)[0]
	body, err := r.Faults.Get(t.Context(), key, 0, -1)
	r.Must(err)
	var b bytes.Buffer
	_, err = b.ReadFrom(body)
	r.Must(err)
	r.Must(body.Close())
	r.Must(r.Faults.Put(t.Context(), key, b.Bytes()[:b.Len()-1]))
	if r.step(); !slices.Contains(r.packs(), old[0]) {
		t.Errorf("the old pack is gone: %+v", r.Row().Last)
	}
}

func TestDeniedReplacementKeepsThePackForNow(t *testing.T) {
	r := halfDead(t)
	old := r.packs()
	r.step()
	r.Faults.Add(faults.Rule{Op: faults.Get, Prefix: r.packs(old...)[0], Err: blobstore.ErrForbidden})
	if r.step(); !strings.Contains(r.Row().Last.Message, old[0]) {
		t.Errorf("%+v", r.Row().Last)
	}
	r.Faults.Heal()
	r.run()
	r.freed(old[:1])
}

func TestStoppedSweepKeepsTombstones(t *testing.T) {
	r := newHarness(t)
	r.Publish(1, servetest.Solid(servetest.Random(t), 64<<10))
	garbage, _ := r.Objects("p/")
	r.Remove(1)
	r.o.Reports = keepsSegments{r}
	if last := r.run(); last.State != gallery.CollectionStopped {
		t.Fatalf("%+v", last)
	}
	r.o.Reports = r
	r.run()
	r.freed(garbage)
	if left := r.Machine.View().Tombstones(r.Key); len(left) > 0 {
		t.Errorf("%d tombstones are left", len(left))
	}
}

func TestDeniedPackGoesOnlyIfItIsReplaced(t *testing.T) {
	for _, lost := range []bool{false, true} {
		r := halfDead(t)
		old := r.packs()
		r.step()
		if lost {
			r.Flip(r.packs(old...)[0])
		}
		r.Faults.Add(faults.Rule{Op: faults.Get, Prefix: old[0], Err: blobstore.ErrForbidden})
		r.step()
		if stays := slices.Contains(r.packs(), old[0]); stays != lost || r.Row().Condemned != nil {
			t.Errorf("replacement lost: %v, pack stays: %v: %+v", lost, stays, r.Row().Last)
		}
	}
}
