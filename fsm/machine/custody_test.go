package machine_test

import (
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

// readBack returns the report of a read-back that begins now.
func (r *harness) readBack(k gallery.ReplicaKey) *command.ReplicaReadBack {
	return &command.ReplicaReadBack{Replica: k, Store: r.m.View().Replica(k).Store, Began: r.m.View().Index()}
}

func (r *harness) wantKept(n int) {
	r.t.Helper()
	if kept := r.m.View().KeptCopies(); len(kept) != n {
		r.t.Fatalf("%d copies are kept, want %d", len(kept), n)
	}
}

// twoReplicas returns a cluster in which version 1 is complete in regions a and b.
func twoReplicas(r *harness) (a, b gallery.ReplicaKey) {
	r.t.Helper()
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a", "b")})
	a, b = key(disk(1), "a", 1), key(disk(1), "b", 1)
	r.replicate(1, b, 2)
	return a, b
}

func (r *harness) leaveRegionB() {
	r.t.Helper()
	r.do(&command.VersionPut{Version: version(1, disk(1), "a", "a"), AllowRemoval: true})
}

// Only a read of a healthy replica that began after the removal releases its data (D13).
func TestRemovedReplicaIsKeptUntilAReadBack(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	a, b := twoReplicas(r)
	early := r.readBack(a)
	r.leaveRegionB()
	r.wantState(b, "")
	r.do(early)
	r.wantKept(1)

	r.do(&command.ReplicaDamaged{Replica: a, Store: store(1)})
	r.refuse(gallery.ErrConflict, r.readBack(a))
	if w := r.m.View().ReplicaToReadBack(disk(1)); w != nil {
		t.Errorf("the damaged replica %s is the witness", w.Key)
	}
	r.refuse(gallery.ErrInUse, &command.StoreRemove{ID: store(2), Lost: true, KeepLastCopies: true})

	claim := r.do(&command.RepositoryClaim{Repository: r.m.View().Replica(a).Repository(), Node: node(1), Lease: lease})
	r.do(&command.ReplicaRepaired{Replica: a, Claim: claim.Value.(*gallery.Repository).Claim.Epoch})
	r.wantKept(1)
	r.do(r.readBack(a))
	r.wantKept(0)
	if left := r.m.View().TombstonesOfStore(store(2)); len(left) != 1 || left[0].Index != r.m.View().Index() {
		t.Errorf("garbage collection cannot account for the data: %+v", left)
	}
}

func TestKeptCopyEndsWithoutProof(t *testing.T) {
	for name, c := range map[string]command.Command{
		"the version is deleted": &command.VersionDelete{Ref: versionRef(1)},
		"the store is lost":      &command.StoreRemove{ID: store(2), Lost: true, KeepLastCopies: true},
		"the region is lost":     &command.RegionRemove{Region: "b", Lost: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newHarness(t)
			r.bootstrap("a", "b")
			twoReplicas(r)
			r.leaveRegionB()
			r.wantKept(1)
			r.do(c)
			r.wantKept(0)
		})
	}
}

// A scrub cannot clear damage that was reported after it began.
func TestRepairedYieldsToNewerDamage(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	a, _ := twoReplicas(r)
	claim := r.do(&command.RepositoryClaim{Repository: r.m.View().Replica(a).Repository(), Node: node(1), Lease: lease})
	epoch := claim.Value.(*gallery.Repository).Claim.Epoch
	r.do(&command.ReplicaDamaged{Replica: a, Store: store(1), Packs: []digest.Digest{{1}}})
	r.do(&command.ReplicaRepaired{Replica: a, Claim: epoch})
	if !r.m.View().Replica(a).Damaged() {
		t.Error("the replica is healthy")
	}
	r.refuse(gallery.ErrStaleClaim, &command.ReplicaRepaired{Replica: a, Claim: epoch - 1})
}

func TestUpgradeKeepsUndeletedCopies(t *testing.T) {
	r := newHarness(t)
	r.bootstrapAt(feature.KeptCopies-1, "a", "b")
	a, _ := twoReplicas(r)
	r.leaveRegionB()
	r.wantKept(0)
	if h := r.m.View().LeaseHistory(r.m.View().Replica(a).Repository()); len(h.Leases) > 0 {
		t.Errorf("an older cluster has a lease history: %+v", h)
	}
	r.do(&command.ClusterSetVersion{Version: feature.KeptCopies})
	r.wantKept(1)
	if v := r.m.View(); v.Cluster().LeasesSince != v.Index() {
		t.Errorf("leases are known since %d, want %d", v.Cluster().LeasesSince, v.Index())
	}
}

func TestLeaseHistoryIsBounded(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	uploaded := key(r.publish(1, 1), "a", 1)
	k := r.m.View().Replica(uploaded).Repository()
	upload := r.m.View().LeaseHistory(k).Leases[0]
	for range gallery.MaxLeaseHistory {
		r.do(&command.RepositoryClaim{Repository: k, Node: node(1), Lease: lease})
	}
	h := r.m.View().LeaseHistory(k)
	if upload.Collection || h.Since != upload.Epoch || len(h.Leases) != gallery.MaxLeaseHistory || !h.Leases[0].Collection {
		t.Errorf("after the upload %+v: %d leases since %d", upload, len(h.Leases), h.Since)
	}
}

// twin publishes version 2 with the content of version 1, in region b only.
func (r *harness) twin() {
	r.t.Helper()
	g := r.do(&command.UploadOpen{ID: upload(2), Domain: gallery.DomainOf(tenant), Region: "b", Store: store(2), Node: node(2),
		Content: gallery.ContentDisk, Size: 1 << 20, Lease: lease, Life: life}).Value.(*command.UploadGranted)
	r.do(&command.UploadComplete{ID: upload(2), Epoch: g.Upload.Claim.Epoch, RepositoryEpoch: g.RepositoryEpoch,
		Disk: disk(2), Root: root(1), Table: root(2), Data: 4096, Stored: 1000})
	r.do(&command.VersionPut{Version: version(2, disk(2), "b", "b")})
}

func TestDeletedTwinIsKeptUntilAReadBack(t *testing.T) {
	for clusterVersion, kept := range map[uint32]int{feature.TwinCopies - 1: 0, feature.TwinCopies: 1} {
		r := newHarness(t)
		r.bootstrapAt(clusterVersion, "a", "b")
		r.do(&command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a")})
		r.twin()
		r.do(&command.VersionDelete{Ref: versionRef(2)})
		r.wantKept(kept)
		r.do(r.readBack(key(disk(1), "a", 1)))
		r.wantKept(0)
	}
}

func TestTwinInTheSameRepositoryNeedsNoReadBack(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	twoReplicas(r)
	r.twin()
	r.do(&command.VersionDelete{Ref: versionRef(2)})
	r.wantKept(0)
}

func TestFoundCopyIsKeptUntilAReadBack(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a")})
	a := key(disk(1), "a", 1)
	k := r.m.View().Replica(a).Repository()
	k.Store, k.Slot = store(2), 3
	if r.m.View().Repository(k).Unsure {
		t.Error("a new repository needs reindexing without a recovery")
	}
	r.do(&command.ClusterSetGeneration{Generation: 2})
	early := r.readBack(a)
	claim := r.do(&command.RepositoryClaim{Repository: k, Node: node(2), Lease: lease}).Value.(*gallery.Repository)
	if !claim.Unsure {
		t.Error("a repository that the backup does not know is trusted")
	}
	found := &command.RepositoryFound{Repository: k, Claim: claim.Claim.Epoch, Disks: []gallery.DiskID{disk(1), disk(9)}}
	r.refuse(gallery.ErrStaleClaim, &command.RepositoryFound{Repository: k, Claim: found.Claim - 1, Disks: found.Disks})
	r.do(found)
	r.do(found)
	r.do(early)
	r.wantKept(1)
	r.do(r.readBack(a))
	r.wantKept(0)
}

// leavingRegion returns a cluster in which region a, the home of version 1, has lost its node.
func leavingRegion(t *testing.T, clusterVersion uint32) (r *harness, remaining gallery.ReplicaKey) {
	r = newHarness(t)
	r.bootstrapAt(clusterVersion, "a", "b")
	_, remaining = twoReplicas(r)
	r.do(&command.NodeRemove{ID: node(1)})
	return r, remaining
}

func (r *harness) wantReadBacks(n int) {
	r.t.Helper()
	if got := r.m.View().ReadBacks(); len(got) != n {
		r.t.Fatalf("read-backs are requested for %v, want %d disks", got, n)
	}
}

func TestRegionRemovalStartsAReadBack(t *testing.T) {
	for clusterVersion, want := range map[uint32]int{feature.RegionReadBacks - 1: 0, feature.RegionReadBacks: 1} {
		r, remaining := leavingRegion(t, clusterVersion)
		early := r.readBack(remaining)
		r.do(&command.RegionRemove{Region: "a"})
		r.do(early)
		r.wantReadBacks(want)
		r.do(r.readBack(remaining))
		r.wantReadBacks(0)
	}
}

func TestReadBackBeforeARegionRemovalIsNotRepeated(t *testing.T) {
	r, remaining := leavingRegion(t, feature.RegionReadBacks)
	r.refuse(gallery.ErrInUse, &command.RegionReadBack{Region: "b"})
	r.do(&command.RegionReadBack{Region: "a"})
	r.wantReadBacks(1)
	r.do(r.readBack(remaining))
	r.do(&command.RegionPut{Region: gallery.Region{Name: "a"}})
	r.do(&command.RegionReadBack{Region: "a"})
	r.do(&command.RegionRemove{Region: "a"})
	r.wantReadBacks(0)
}

func TestNodeThatJoinsEndsARegionRemoval(t *testing.T) {
	r, remaining := leavingRegion(t, feature.RegionReadBacks)
	r.do(&command.RegionReadBack{Region: "a"})
	r.do(r.readBack(remaining))
	token := gallery.JoinToken{ID: id[gallery.TokenID](0x55, 3), Hash: root(3), Region: "a", Seat: gallery.SeatVoter,
		Expires: r.now.Add(life), Uses: 1}
	r.do(&command.JoinTokenPut{Token: token})
	r.do(&command.NodeJoin{Token: token.ID, Hash: token.Hash,
		Node: gallery.Node{ID: node(3), Region: "a", Address: "127.0.0.1:1", Seat: gallery.SeatVoter}})
	r.do(&command.NodeRemove{ID: node(3)})
	r.do(&command.RegionReadBack{Region: "a"})
	r.wantReadBacks(1)
}
