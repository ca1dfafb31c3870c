package machine_test

import (
	"testing"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// chooseSpread tries to move any replicas of a store's region to it.
func (c *chaos) chooseSpread(v *state.View, to *gallery.Store) command.Command {
	spread := &command.RegionSpread{Region: to.Region, Cancel: c.rnd.IntN(5) == 0}
	for range 5 {
		if r, ok := pick(c, v.ReplicasOfRegion(to.Region)); ok && !spread.Cancel {
			spread.Moves = append(spread.Moves, command.ReplicaMove{Disk: r.Key.Disk, Slot: r.Key.Final().Slot, To: to.ID})
		}
	}
	return spread
}

func moveTo(k gallery.ReplicaKey, n int) *command.RegionSpread {
	return &command.RegionSpread{Region: k.Region, Moves: []command.ReplicaMove{{Disk: k.Disk, Slot: k.Slot, To: store(n)}}}
}

func TestRegionPauseCoversLaterVersionsAndKeepsTheirOwnPauses(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	r.refuse(gallery.ErrNotFound, &command.RegionPause{Region: "c"})
	r.do(&command.RegionPause{Region: "b"})
	r.do(&command.RegionPut{Region: gallery.Region{Name: "b"}})
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a", "b")})
	claim := &command.ReplicaClaim{Replica: key(disk(1), "b", 1), Node: node(2), Lease: lease}
	r.do(&command.TransferResume{Version: versionRef(1)})
	r.refuse(gallery.ErrConflict, claim)

	r.do(&command.TransferPause{Version: versionRef(1)})
	r.do(&command.RegionPause{Region: "b", Resume: true})
	r.refuse(gallery.ErrConflict, claim)
	r.do(&command.TransferResume{Version: versionRef(1)})
	r.do(claim)
}

func TestSpreadMovesLikeADrain(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	k := key(r.publish(1, 1), "a", 1)
	r.do(&command.VersionPut{Version: version(1, k.Disk, "a", "a")})
	r.addStore(7, "1")
	for _, impossible := range []int{1, 2, 9} { // its own store, another region's, none
		r.do(moveTo(k, impossible))
		r.wantState(k.Move(), "")
	}
	for _, end := range []command.Command{&command.RegionSpread{Region: "a", Cancel: true}, &command.StoreDrain{ID: store(7)}} {
		r.do(moveTo(k, 7))
		r.wantPlaced(k.Move(), store(7), gallery.ReplicaUnknown)
		r.do(end)
		r.wantState(k.Move(), "")
	}
	r.do(&command.StoreDrain{ID: store(7), Cancel: true})

	r.do(moveTo(k, 7))
	r.do(&command.StoreSetState{ID: store(7), State: gallery.StoreUnavailable})
	r.do(&command.StoreSetState{ID: store(7), State: gallery.StoreOK})
	r.wantPlaced(k, store(1), gallery.ReplicaCompleted)
	r.replicate(1, k.Move(), 1)
	r.do(&command.RegionSpread{Region: "a", Cancel: true})
	r.wantPlaced(k, store(7), gallery.ReplicaCompleted)
	if len(r.m.View().KeptCopiesInStore(store(1))) != 1 {
		t.Error("the old data is not kept for a read-back")
	}

	r.do(&command.VersionPut{Version: version(2, r.publish(2, 2), "b", "a", "b")})
	r.wantPlaced(key(disk(2), "a", 1), store(7), gallery.ReplicaUnknown)
}

func TestSpreadKeepsZonesDistinct(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	r.addStore(2, "2")
	r.addStore(3, "3")
	v := version(1, r.publish(1, 1), "a", "a")
	v.Publishing.TargetRegions[0].StorageClass = gallery.StandardZRS
	r.do(&command.VersionPut{Version: v})
	k := key(disk(1), "a", 203)
	r.replicate(1, k, 1)
	r.addStore(4, "2")
	r.do(moveTo(k, 4))
	r.wantState(k.Move(), "")
}

// publishAged is publish in region b, for a disk that uses 600 of the 1,000 bytes of its frames.
func (r *harness) publishAged(n int) gallery.DiskID {
	open := openFor(n, "snapshots/s")
	open.Region, open.Store, open.Node = "b", store(2), node(2)
	g := r.do(open).Value.(*command.UploadGranted)
	r.do(&command.UploadComplete{ID: upload(n), Epoch: g.Upload.Claim.Epoch, RepositoryEpoch: g.RepositoryEpoch, Disk: disk(n),
		Root: root(n), Table: root(n), Stored: 1000, Used: 600})
	return disk(n)
}

func TestPlacementCountsTheUsedShare(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	r.addStore(7, "1")
	report := func(n int, usable int64) {
		r.do(&command.StoreSetState{ID: store(n), State: gallery.StoreOK, Capacity: gallery.Capacity{Total: 1 << 40, Free: usable}})
	}
	report(1, 599)
	report(7, 600)
	k := key(r.publishAged(1), "a", 1)
	r.do(&command.VersionPut{Version: version(1, k.Disk, "b", "a", "b")})
	r.wantPlaced(k, store(7), gallery.ReplicaUnknown)

	// The transfer needs more. A store that is just as tight would only pass the replica back.
	r.do(&command.ReplicaFail{Replica: k, Final: true, Reason: gallery.ReasonStoreFull})
	report(1, 700)
	r.wantPlaced(k, store(7), gallery.ReplicaFailed)
	report(7, 100)
	r.wantPlaced(k, store(1), gallery.ReplicaUnknown)
	r.do(&command.ReplicaFail{Replica: k, Final: true, Reason: gallery.ReasonStoreFull})
	report(7, 999)
	r.wantPlaced(k, store(1), gallery.ReplicaFailed)
	report(7, 1000)
	r.wantPlaced(k, store(7), gallery.ReplicaUnknown)
}

func TestReplicaThatDoesNotFitGoesToAStoreWithSpace(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	k := key(r.publish(1, 2), "a", 1)
	r.do(&command.VersionPut{Version: version(1, k.Disk, "b", "a", "b")})
	r.addStore(7, "1")
	size := r.m.View().Disk(k.Disk).Stored
	report := func(n int, usable int64) {
		capacity := gallery.Capacity{Total: 1 << 40, Free: usable + 100, Reserve: 100}
		r.do(&command.StoreSetState{ID: store(n), State: gallery.StoreOK, Capacity: capacity})
	}
	report(1, size-1)
	r.wantPlaced(k, store(1), gallery.ReplicaUnknown) // deduplication may make it fit
	report(7, size-1)
	r.do(&command.ReplicaFail{Replica: k, Final: true, Reason: gallery.ReasonStoreFull})
	r.wantPlaced(k, store(1), gallery.ReplicaFailed)
	report(7, size)
	r.wantPlaced(k, store(7), gallery.ReplicaUnknown)
}

func TestReplicasOfVersion18ShareAStoreIfTheOtherHasNoSpace(t *testing.T) {
	r := newHarness(t)
	r.bootstrapAt(feature.StoreChoice, "a", "b")
	r.addStore(7, "1")
	report := func(free int64) {
		r.do(&command.StoreSetState{ID: store(7), State: gallery.StoreOK, Capacity: gallery.Capacity{Total: 1 << 40, Free: free}})
	}
	second := func(n int) gallery.ReplicaKey {
		k := key(r.publish(n, 1), "a", 2)
		v := version(n, k.Disk, "a", "a")
		v.Publishing.TargetRegions[0].ReplicaCount = 2
		r.do(&command.VersionPut{Version: v})
		return k
	}
	report(1)
	r.wantPlaced(second(1), store(1), gallery.ReplicaUnknown)

	report(1 << 30)
	k := second(2)
	r.wantPlaced(k, store(7), gallery.ReplicaUnknown)
	report(1)
	r.do(&command.ReplicaFail{Replica: k, Final: true, Reason: gallery.ReasonStoreFull})
	r.wantPlaced(k, store(1), gallery.ReplicaUnknown)
}

func TestDrainPrefersALargeStoreThatAllNodesServe(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	k := key(r.publish(1, 1), "a", 1)
	r.do(&command.VersionPut{Version: version(1, k.Disk, "a", "a")})
	for n, free := range []int64{1 << 40, 1 << 20, 1 << 30} {
		r.addStore(6+n, "1")
		row := *r.m.View().Store(store(6 + n))
		row.Capacity = gallery.Capacity{Total: 1 << 40, Free: free}
		if n > 0 {
			row.Nodes = []gallery.NodeID{node(9)}
		}
		r.do(&command.StorePut{Store: row})
	}
	r.do(&command.StoreDrain{ID: store(1)})
	r.wantPlaced(k.Move(), store(8), gallery.ReplicaUnknown)
}

func TestUploadMovesToAnotherStore(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	r.addStore(7, "1")
	first := r.do(openFor(1, "snapshots/s")).Value.(*command.UploadGranted).Upload
	move := &command.UploadReopen{ID: first.ID, Node: node(1), Lease: lease, Store: store(2)}
	r.refuse(gallery.ErrInvalid, move) // another region's
	move.Store = store(7)
	moved := r.do(move).Value.(*command.UploadGranted).Upload
	if moved.Store != store(7) || moved.State != gallery.UploadOpen || len(moved.Claim.Predecessors) > 0 {
		t.Errorf("got %+v", moved)
	}
	if left := r.m.View().Tombstones(first.Repository()); len(left) != 1 {
		t.Errorf("%d tombstones account for the data in the old store", len(left))
	}
	r.refuse(gallery.ErrStaleClaim,
		&command.UploadComplete{ID: first.ID, Epoch: first.Claim.Epoch, Disk: disk(1), Root: root(1), Table: root(1)})
}

// secondReplica creates version 1 with 2 replicas in region a, of which the first is in store 1.
func (r *harness) secondReplica() gallery.ReplicaKey {
	k := key(r.publish(1, 1), "a", 2)
	v := version(1, k.Disk, "a", "a")
	v.Publishing.TargetRegions[0].ReplicaCount = 2
	r.do(&command.VersionPut{Version: v})
	return k
}

func TestReplicaWaitsForASeparateStore(t *testing.T) {
	for _, condition := range []gallery.StoreState{gallery.StoreOK, gallery.StoreFull, gallery.StoreUnavailable} {
		r := newHarness(t)
		r.bootstrap("a")
		r.addStore(7, "1")
		r.do(&command.StoreSetState{ID: store(7), State: condition, Capacity: gallery.Capacity{Total: 1 << 40, Free: 1}})
		k := r.secondReplica()
		r.do(&command.ReplicaFail{Replica: k, Final: true, Reason: gallery.ReasonStoreFull})
		r.wantPlaced(k, store(7), gallery.ReplicaFailed)
		r.addStore(8, "1")
		r.wantPlaced(k, store(8), gallery.ReplicaUnknown)
	}
}

func TestReplicaReturnsToAStoreThatHadNoNode(t *testing.T) {
	for _, clusterVersion := range []uint32{feature.StoreChoice, feature.StoreOrder} {
		r := newHarness(t)
		r.bootstrapAt(clusterVersion, "a")
		r.addStore(7, "1")
		r.do(&command.StoresServed{Node: node(1), Stores: []gallery.StoreID{store(1)}})
		k := r.secondReplica()
		r.replicate(1, k, 1)
		r.wantPlaced(k, store(1), gallery.ReplicaCompleted)
		r.wantState(k.Move(), "")

		both := &command.StoresServed{Node: node(1), Stores: []gallery.StoreID{store(1), store(7)}}
		r.do(both)
		if clusterVersion == feature.StoreOrder {
			r.wantPlaced(k.Move(), store(7), gallery.ReplicaUnknown)
			r.do(&command.RegionSpread{Region: "a", Cancel: true})
			r.do(both)
		}
		r.wantState(k.Move(), "")
	}
}
