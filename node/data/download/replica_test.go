package download

import (
	"testing"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/data/stores"
	"loggia/node/nodetest"
	"loggia/transfer/serve/servetest"
)

// A damaged replica, or its remains, may lack the chunks that cached deltas hold, so it is no other source.
func TestOnlyIntactReplicasAreAnotherSource(t *testing.T) {
	for name, tc := range map[string]struct {
		local    gallery.ReplicaState
		damaged  bool
		farStore gallery.StoreState
		want     bool
	}{
		"a complete local replica":          {gallery.ReplicaCompleted, false, gallery.StoreUnavailable, false},
		"a damaged local replica":           {gallery.ReplicaCompleted, true, gallery.StoreUnavailable, true},
		"remains and a readable replica":    {gallery.ReplicaUnknown, false, gallery.StoreOK, false},
		"remains and an unreadable replica": {gallery.ReplicaUnknown, false, gallery.StoreUnavailable, true},
	} {
		disk := &gallery.Disk{ID: "d"}
		s := state.New()
		tx := s.Begin(1, 1, time.Now())
		state.Put(tx, &gallery.Store{ID: "near", Region: "a", Name: "main", State: gallery.StoreOK})
		state.Put(tx, &gallery.Store{ID: "far", Region: "b", Name: "main", State: tc.farStore})
		local := &gallery.Replica{Key: gallery.ReplicaKey{Disk: disk.ID, Region: "a", Slot: 1}, Store: "near", State: tc.local,
			Table: digest.Digest{1}}
		if tc.damaged {
			local.Reason = gallery.ReasonDamaged
		}
		state.Put(tx, local)
		state.Put(tx, &gallery.Replica{Key: gallery.ReplicaKey{Disk: disk.ID, Region: "b", Slot: 1}, Store: "far",
			State: gallery.ReplicaCompleted})
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		repos := stores.NewRepositoryCache(stores.CacheOptions{Cache: t.TempDir()})
		t.Cleanup(func() { _ = repos.Close() })
		repos.Add("near", servetest.Memory())

		r := New(Options{Region: "a", State: nodetest.State(s.View), Repos: repos})
		if got := r.onlyInDownStores(disk); got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}
