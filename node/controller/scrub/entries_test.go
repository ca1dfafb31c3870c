package scrub

import (
	"slices"
	"testing"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/data/stores"
	"loggia/testing/harness/badindex"
	"loggia/transfer/pack"
	"loggia/transfer/serve/servetest"
)

// falsify makes the entries of the first live segment wrong.
func (r *harness) falsify(kind pack.Kind, change badindex.Change) {
	live := r.Row().Segments[0]
	wrong := live
	wrong.ID = badindex.Replace(r.T, r.Repo, stores.Refs([]gallery.Segment{live})[0], kind, change).ID
	claim := r.Do(&command.RepositoryClaim{Repository: r.Key, Node: node(1), Lease: lease}).Value.(*gallery.Repository).Claim.Epoch
	wrong.Epoch = claim
	r.put(r.Repo.Keys.Segment(claim, wrong.ID), r.get(r.Repo.Keys.Segment(live.Epoch, wrong.ID)))
	r.Do(&command.RepositoryCompact{Repository: r.Key, Epoch: r.Row().Epoch, Claim: claim,
		Add: []gallery.Segment{wrong}, Remove: []digest.Digest{live.ID}})
	r.Do(&command.RepositoryRelease{Repository: r.Key, Claim: claim})
}

// wantRepair checks that one quick scrub finds damage, and repairs all of it.
func (r *harness) wantRepair() {
	r.T.Helper()
	for _, first := range []bool{true, false} {
		found, _, err := r.check(r.checker(1), v1.CheckRequest{Quick: first, Repair: true})
		delete(found, "orphaned")
		if err != nil || (len(found) > 0) != first {
			r.T.Fatalf("the first scrub: %v; found %v, %v", first, found, err)
		}
	}
	r.wantHealthy(1)
}

func TestWrongEntryIsRebuiltFromItsPack(t *testing.T) {
	for name, change := range badindex.Changes {
		for _, kind := range []pack.Kind{pack.Data, pack.Nodes} {
			t.Run(name+" "+string(kind), func(t *testing.T) {
				r := newHarness(t)
				r.publish(1, servetest.Solid(servetest.Random(t), 128<<10), false)
				packs := r.keys("p/")
				r.falsify(kind, change)
				r.wantRepair()
				if now := r.keys("p/"); !slices.Equal(now, packs) {
					t.Errorf("the repair has written packs: %v", now)
				}
			})
		}
	}
}

func TestWrongEntryOfAPackWithoutADirectory(t *testing.T) {
	r := newHarness(t)
	r.publish(1, servetest.Solid(servetest.Random(t), 128<<10), false)
	r.falsify(pack.Data, badindex.Changes["frame id"])
	key := r.keys("p/")[0]
	b := r.get(key)
	b[len(b)-30] ^= 1
	r.put(key, b)
	r.wantRepair()
}

func TestMissingPackIsFoundQuicklyAndCuredByAPublish(t *testing.T) {
	for _, indexed := range []bool{true, false} {
		r := newHarness(t)
		d := servetest.Solid(servetest.Random(t), 128<<10)
		r.publish(1, d, false)
		r.drop(r.keys("p/")[0])
		want := "lost"
		if !indexed { // as after a garbage collection that took the pack for garbage
			r.forget(r.Row().Segments[0])
			want = "unindexed"
		}
		for range 2 { // the first also indexes the trees again
			if found, _, err := r.check(r.checker(1), v1.CheckRequest{Quick: true, Repair: true}); err != nil || found[want] == 0 {
				t.Fatalf("found %v, %v; want %s", found, err, want)
			}
		}
		r.wantDamaged(1)
		r.publish(2, d, false)
		r.mustStep(r.checker(1))
		r.wantHealthy(1)
	}
}
