package machine_test

import (
	"fmt"
	"strings"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
)

// addStore adds store(n) to region a, served by node(1).
func (r *harness) addStore(n int, zone string) {
	r.t.Helper()
	r.do(&command.StorePut{Store: gallery.Store{ID: store(n), Region: "a", Name: fmt.Sprint("s", n), Zone: zone,
		Class: gallery.ClassStandard, Kind: gallery.KindFilesystem, Nodes: []gallery.NodeID{node(1)}}})
}

func (r *harness) wantPlaced(k gallery.ReplicaKey, on gallery.StoreID, state gallery.ReplicaState) {
	r.t.Helper()
	if row := r.m.View().Replica(k); row == nil || row.Store != on || row.State != state {
		r.t.Fatalf("%s: got %+v, want %s on store %q", k, row, state, on)
	}
}

func TestDrainKeepsReplicaUntilItsMoveCompletes(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	k := key(r.publish(1, 1), "a", 1)
	r.do(&command.VersionPut{Version: version(1, k.Disk, "a", "a")})
	r.refuse(gallery.ErrNotAllowed, &command.StoreDrain{ID: store(1)})
	r.addStore(7, "1")
	r.do(&command.StoreDrain{ID: store(1)})
	r.do(&command.StoreDrain{ID: store(1), Cancel: true})
	r.wantState(k.Move(), "")

	r.do(&command.StoreDrain{ID: store(1)})
	r.claim(k.Move(), 1)
	r.do(&command.VersionPut{Version: version(2, k.Disk, "a", "a")})
	r.wantPlaced(k, store(1), gallery.ReplicaCompleted)
	r.wantPlaced(k.Move(), store(7), gallery.ReplicaReplicating)
	r.refuse(gallery.ErrInUse, &command.StoreRemove{ID: store(1)})

	r.replicate(1, k.Move(), 1)
	r.wantPlaced(k, store(7), gallery.ReplicaCompleted)
	r.wantState(k.Move(), "")
	if v := r.m.View(); len(v.TombstonesOfStore(store(1))) != 1 || len(v.TombstonesOfStore(store(7))) != 0 {
		t.Error("want one tombstone, on the drained store")
	}
	r.refuse(gallery.ErrInUse, &command.StoreRemove{ID: store(1)})
	r.do(r.readBack(k))
	r.do(&command.StoreRemove{ID: store(1)})
}

func TestDrainKeepsZonesDistinct(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	r.addStore(2, "2")
	r.addStore(3, "3")
	v := version(1, r.publish(1, 1), "a", "a")
	v.Publishing.TargetRegions[0].StorageClass = gallery.StandardZRS
	r.do(&command.VersionPut{Version: v})
	k := key(disk(1), "a", 203)
	r.replicate(1, k, 1)
	r.refuse(gallery.ErrNotAllowed, &command.StoreDrain{ID: store(3)})
	r.addStore(4, "3")
	r.do(&command.StoreDrain{ID: store(3)})
	r.wantPlaced(k.Move(), store(4), gallery.ReplicaUnknown)
}

func TestPlacementAvoidsUnservedAndFullStores(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	r.do(&command.StoresServed{Node: node(1)})
	k := key(r.publish(1, 2), "a", 1)
	r.do(&command.VersionPut{Version: version(1, k.Disk, "b", "a", "b")})
	r.wantPlaced(k, "", gallery.ReplicaUnknown)
	r.do(&command.StoresServed{Node: node(1), Stores: []gallery.StoreID{store(1)}})
	r.wantPlaced(k, store(1), gallery.ReplicaUnknown)
	r.addStore(7, "1")
	r.do(&command.StoreSetState{ID: store(1), State: gallery.StoreFull})
	r.wantPlaced(k, store(7), gallery.ReplicaUnknown)
	r.do(&command.NodeRemove{ID: node(1)})
	if r.m.View().Store(store(7)).Readable() {
		t.Error("the store of a removed node is still readable")
	}
}

func TestRemoveLostStoreNamesLastCopies(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a", "b")})
	remove := &command.StoreRemove{ID: store(1), Lost: true, KeepLastCopies: true}
	if err := r.refuse(gallery.ErrInUse, remove); !strings.Contains(err.Message, "g/debian/1.0.1") {
		t.Errorf("the error does not name the version: %v", err)
	}
	r.replicate(1, key(disk(1), "b", 1), 2)
	r.do(&command.StoreSetState{ID: store(2), State: gallery.StoreUnavailable})
	r.refuse(gallery.ErrInUse, remove)
	r.do(&command.StoreSetState{ID: store(2), State: gallery.StoreOK})
	r.do(remove)
}

func TestRepairStaysQueuedUntilALaterScrubEnds(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	k := key(r.publish(1, 1), "a", 1)
	repo := r.m.View().Replica(k).Repository()
	claim := func() uint64 {
		return r.do(&command.RepositoryClaim{Repository: repo, Node: node(1), Lease: lease, Checking: true}).Index
	}
	finish := func(claim uint64, want string, damaged ...digest.Digest) {
		t.Helper()
		r.do(&command.RepositoryChecked{Repository: repo, Claim: claim, Turn: gallery.Check{Began: r.now, Damaged: damaged}})
		v := r.m.View()
		if _, got := v.ReplicaFault(v.Replica(k)); !strings.Contains(got, want) || want == "" && got != "" {
			t.Fatalf("fault %q, want %q", got, want)
		}
	}
	earlier := claim()
	r.do(&command.ReplicaDamaged{Replica: k, Store: store(1), Packs: []digest.Digest{root(9)}})
	finish(earlier, "queued")
	finish(claim(), "not repaired", root(9))
	finish(claim(), "")
}

func TestLatestIncludesAVersionUnderRepair(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a", "b")})
	r.replicate(1, key(disk(1), "b", 1), 2)
	r.do(&command.ReplicaMarkLost{Replica: key(disk(1), "a", 1), Reason: gallery.ReasonDamaged})
	if r.m.View().Latest("a", versionRef(1).ImageRef) == nil {
		t.Error("the version is no longer latest")
	}
}
