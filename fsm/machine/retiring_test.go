package machine_test

import (
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
)

// dropSecondRegion replicates a version to regions a and b, applies fault, and removes b from the targets.
func dropSecondRegion(t *testing.T, clusterVersion uint32, fault command.Command) (*harness, gallery.ReplicaKey) {
	r := newHarness(t)
	r.bootstrapAt(clusterVersion, "a", "b")
	dropped := key(r.publish(1, 1), "b", 1)
	r.do(&command.VersionPut{Version: version(1, disk(1), "a", "a", "b")})
	r.replicate(1, dropped, 2)
	r.do(fault)
	v := version(1, disk(1), "a", "a")
	v.Safety.AllowDeletionOfReplicatedLocations = true
	r.do(&command.VersionPut{Version: v})
	return r, dropped
}

func TestLastReadableReplicaStaysUntilTheStoreIsBack(t *testing.T) {
	outage := &command.StoreSetState{ID: store(1), State: gallery.StoreUnavailable}
	r, dropped := dropSecondRegion(t, 10, outage)
	r.wantState(dropped, gallery.ReplicaRetiring)
	r.do(&command.NodeRemove{ID: node(2)})
	r.refuse(gallery.ErrInUse, &command.RegionRemove{Region: "b"})
	r.do(&command.StoreSetState{ID: store(1), State: gallery.StoreOK})
	r.wantState(dropped, "")

	r, dropped = dropSecondRegion(t, 9, outage) // old logs must replay unchanged
	r.wantState(dropped, "")
}

func TestLastUndamagedReplicaStaysUntilTheScrubEnds(t *testing.T) {
	home := key(disk(1), "a", 1)
	r, dropped := dropSecondRegion(t, 10, &command.ReplicaDamaged{Replica: home, Store: store(1)})
	r.wantState(dropped, gallery.ReplicaRetiring)
	repo := r.m.View().Replica(home).Repository()
	claim := r.do(&command.RepositoryClaim{Repository: repo, Node: node(1), Lease: lease, Checking: true}).Index
	r.do(&command.RepositoryChecked{Repository: repo, Claim: claim})
	r.wantState(dropped, "")
}

func TestDrainKeepsRemainsWhileTheOtherReplicaIsDamaged(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	home, other := key(r.publish(1, 1), "a", 1), key(disk(1), "b", 1)
	r.do(&command.VersionPut{Version: version(1, disk(1), "a", "a", "b")})
	r.replicate(1, other, 2)
	r.do(&command.ReplicaMarkLost{Replica: home, Reason: gallery.ReasonDamaged})
	r.do(&command.ReplicaDamaged{Replica: other, Store: store(2)})
	r.addStore(7, "1")
	r.do(&command.StoreDrain{ID: store(1)})
	r.wantPlaced(home, store(1), gallery.ReplicaUnknown)
}
