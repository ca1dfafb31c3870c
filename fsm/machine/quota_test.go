package machine_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
)

var defaultGroup = gallery.GroupRef{Subscription: sub, Group: gallery.DefaultGroup}

func (r *harness) setQuota(name gallery.QuotaName, at gallery.RegionName, limit int64) {
	r.do(&command.QuotaPut{Quota: gallery.Quota{Key: gallery.QuotaKey{Name: name, Subscription: sub, Region: at}, Limit: limit}})
}

func (r *harness) setSoftDelete(on bool) {
	r.changeGallery(func(g *gallery.Gallery) { g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: on} })
}

func (r *harness) wantStored(a, b int64) {
	r.t.Helper()
	if got := r.m.View().StoredBytes(sub); got["a"] != a || got["b"] != b {
		r.t.Fatalf("stored bytes are %v, want %d in a and %d in b", got, a, b)
	}
}

// openFor opens upload n in region a for a target, given by its id below the default group's provider.
func openFor(n int, target string) *command.UploadOpen {
	return &command.UploadOpen{ID: upload(n), Domain: gallery.DomainOf(tenant), Region: "a", Store: store(1), Node: node(1),
		Content: gallery.ContentDisk, Size: 1 << 20, Lease: lease, Life: life,
		Target: defaultGroup.Scope() + "/providers/Microsoft.Compute/" + target}
}

const debianVersions = "galleries/g/images/debian/versions/"

func TestSoftDeletedVersionsCount(t *testing.T) {
	for _, clusterVersion := range []uint32{10, 11} {
		r, v := harnessWithVersion(t, clusterVersion)
		r.setQuota(gallery.QuotaVersions, "", 1)
		r.setSoftDelete(true)
		r.do(&command.VersionDelete{Ref: v.Ref})
		if err := r.m.Restore(bytes.NewReader(r.snapshot())); err != nil {
			t.Fatal(err)
		}
		next := &command.VersionPut{Version: version(2, r.publish(2, 1), "a", "a")}
		if clusterVersion == 11 {
			if err := r.refuse(gallery.ErrQuota, next); !strings.Contains(err.Message, "purge") {
				t.Errorf("no advice in %v", err)
			}
			r.do(&command.VersionPut{Version: *v, Restore: true})
			r.do(&command.VersionDelete{Ref: v.Ref, Purge: true})
		}
		r.do(next)
	}
}

func TestUploadIsRefusedByTheRulesOfItsTarget(t *testing.T) {
	set := gallery.EncryptionSet{Location: "a", KeyURL: "https://v/keys/k", Domain: gallery.EncryptedDomain(tenant, id[string](9, 1)),
		Ref: gallery.EncryptionSetRef{GroupRef: defaultGroup, Name: "s"}}
	const next, app = debianVersions + "2.0.0", "galleries/g/applications/agent/versions/1.0.0"
	quota := func(name gallery.QuotaName, limit int64) func(*harness, *command.UploadOpen) {
		return func(r *harness, _ *command.UploadOpen) { r.setQuota(name, "a", limit) }
	}
	lock := func(r *harness, _ *command.UploadOpen) {
		r.do(&command.LockPut{Lock: gallery.Lock{Scope: defaultGroup.Scope(), Name: "l", Level: gallery.LockReadOnly}})
	}
	encrypt := func(r *harness, c *command.UploadOpen) {
		r.do(&command.EncryptionSetPut{Set: set})
		c.Domain = set.Domain
	}
	for name, c := range map[string]struct {
		target string
		setup  func(*harness, *command.UploadOpen)
		want   gallery.Kind // empty: admitted
	}{
		"version count":          {next, quota(gallery.QuotaVersions, 1), gallery.ErrQuota},
		"count without gallery":  {"galleries/new/images/i/versions/1.0.0", quota(gallery.QuotaVersions, 1), gallery.ErrQuota},
		"snapshot count":         {"snapshots/s", quota(gallery.QuotaSnapshots, 0), gallery.ErrQuota},
		"disk count":             {"disks/d", quota(gallery.QuotaDisks, 0), gallery.ErrQuota},
		"stored bytes":           {next, quota(gallery.QuotaStoredBytes, 1000), gallery.ErrQuota},
		"locked version":         {next, lock, gallery.ErrLocked},
		"locked snapshot":        {"snapshots/s", lock, gallery.ErrLocked},
		"second spelling":        {debianVersions + "1.0.01", nil, gallery.ErrConflict},
		"existing version":       {debianVersions + "1.0.1", nil, gallery.ErrPrecondition},
		"encrypted snapshot":     {"snapshots/s", encrypt, gallery.ErrInvalid},
		"encrypted version":      {next, encrypt, ""},
		"blob for a disk":        {next, func(_ *harness, c *command.UploadOpen) { c.Content = gallery.ContentBlob }, gallery.ErrInvalid},
		"blob above the maximum": {app, func(_ *harness, c *command.UploadOpen) { c.Content, c.Size = gallery.ContentBlob, 3<<30 }, gallery.ErrInvalid},
		"blob above DiskSize": {app, func(r *harness, c *command.UploadOpen) {
			r.setQuota(gallery.QuotaDiskSize, "", 1000)
			c.Content = gallery.ContentBlob
		}, gallery.ErrQuota},
		"encrypted application": {app, func(r *harness, c *command.UploadOpen) {
			encrypt(r, c)
			c.Content = gallery.ContentBlob
		}, gallery.ErrInvalid},
		"encrypted and shared": {next, func(r *harness, c *command.UploadOpen) {
			encrypt(r, c)
			r.changeGallery(func(g *gallery.Gallery) { g.Sharing.Mode = "Groups" })
		}, gallery.ErrNotAllowed},
		"soft-deleted name": {debianVersions + "1.0.1", func(r *harness, _ *command.UploadOpen) {
			r.setSoftDelete(true)
			r.do(&command.VersionDelete{Ref: versionRef(1)})
		}, gallery.ErrConflict},
		"quota of another home": {next, func(r *harness, c *command.UploadOpen) {
			r.setQuota(gallery.QuotaVersions, "a", 0)
			c.Home = "b"
		}, ""},
		"resumed under a lock": {next, func(r *harness, c *command.UploadOpen) {
			r.do(c)
			lock(r, c)
		}, gallery.ErrLocked},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := harnessWithVersion(t, command.CurrentVersion)
			open := openFor(2, c.target)
			if c.setup != nil {
				c.setup(r, open)
			}
			if c.want == "" {
				r.do(open)
			} else {
				r.refuse(c.want, open)
			}
		})
	}
}

func TestStoredBytes(t *testing.T) {
	r, v := harnessWithVersion(t, command.CurrentVersion) // each disk takes 1,000 bytes
	r.setQuota(gallery.QuotaStoredBytes, "", 2500)
	r.do(&command.VersionPut{Version: version(2, disk(1), "a", "a")})
	r.wantStored(1000, 1000)
	more := *v
	more.Publishing.TargetRegions = []gallery.TargetRegion{{Region: "a"}, {Region: "b", ReplicaCount: 3}}
	r.refuse(gallery.ErrQuota, &command.VersionPut{Version: more})
	r.setSoftDelete(true)
	r.do(&command.VersionDelete{Ref: v.Ref})
	r.publish(2, 1)
	r.wantStored(2000, 1000)

	g := r.do(openFor(3, "snapshots/s")).Value.(*command.UploadGranted)
	epoch := g.Upload.Claim.Epoch
	r.do(&command.UploadReserve{ID: upload(3), Epoch: epoch, Need: 100, Want: 9000})
	r.wantStored(2500, 1000)
	if err := r.refuse(gallery.ErrQuota, &command.UploadReserve{ID: upload(3), Epoch: epoch, Need: 501}); !strings.Contains(err.Message, string(upload(2))) {
		t.Errorf("the unused upload is not named: %v", err)
	}
	complete := &command.UploadComplete{ID: upload(3), Epoch: epoch, RepositoryEpoch: g.RepositoryEpoch, Disk: disk(3), Root: root(3), Table: root(3), Stored: 1000}
	r.refuse(gallery.ErrQuota, complete)
	pages := gallery.Snapshot{Ref: gallery.SnapshotRef{GroupRef: defaultGroup, Name: "d", Kind: gallery.ManagedDisk}, Tenant: tenant,
		Location: "a", UniqueID: id[string](7, 1), Staging: &gallery.Staging{Size: 512, Upload: true}}
	r.refuse(gallery.ErrQuota, &command.SnapshotPut{Snapshot: pages})
	imported := version(3, "", "a", "a")
	imported.Disks, imported.Imports = nil, []gallery.DiskImport{{LUN: gallery.LUNOS, Import: gallery.Import{ID: id[gallery.ImportID](8, 1), URI: "https://example.org/d"}}}
	r.refuse(gallery.ErrQuota, &command.VersionPut{Version: imported})

	r.refuse(gallery.ErrConflict, &command.UploadAbandon{ID: upload(1)}) // its disk is in use
	r.do(&command.UploadAbandon{ID: upload(2)})
	r.do(complete)
	r.wantStored(2000, 1000)
	r.do(&command.VersionPut{Version: imported})
	g = r.do(openFor(4, debianVersions+"1.0.3")).Value.(*command.UploadGranted)
	r.do(&command.UploadReserve{ID: upload(4), Epoch: g.Upload.Claim.Epoch, Need: 400})
	r.wantStored(2400, 1000)
	r.do(&command.VersionDelete{Ref: imported.Ref})
	r.wantStored(2000, 1000)

	r.setQuota(gallery.QuotaStoredBytes, "", 0) // what exists can still be changed and restored
	r.do(&command.VersionPut{Version: *v, Restore: true})
	if n := command.Needs(command.Header{}, &command.QuotaPut{Quota: gallery.Quota{Key: gallery.QuotaKey{Name: gallery.QuotaStoredBytes}}}); n != 11 {
		t.Errorf("the quota needs cluster version %d", n)
	}
}

func TestStoredBytesCountTheUsedShareWhereItIsRecorded(t *testing.T) {
	r, _ := harnessWithVersion(t, command.CurrentVersion) // its disk counts as recorded, with 1,000 bytes
	r.setQuota(gallery.QuotaStoredBytes, "", 1600)
	aged := r.publishAged(2)
	r.wantStored(1000, 1600)
	r.do(&command.VersionPut{Version: version(2, aged, "b", "a", "b")})
	if err := r.m.Restore(bytes.NewReader(r.snapshot())); err != nil {
		t.Fatal(err)
	}
	r.wantStored(1600, 1600)
	if n := command.Needs(command.Header{}, &command.UploadComplete{Used: 1}); n != feature.UsedShares {
		t.Errorf("the used share needs cluster version %d", n)
	}
}

func TestEachPurgeWithAGroupIsLogged(t *testing.T) {
	r, _ := harnessWithVersion(t, command.CurrentVersion)
	r.setSoftDelete(true)
	n := command.MaxGroupSweep + 1
	for i := 2; i <= n; i++ {
		r.do(&command.VersionPut{Version: version(i, disk(1), "a", "a")})
	}
	for i := 1; i <= n; i++ {
		r.do(&command.VersionDelete{Ref: versionRef(i)})
	}
	r.setSoftDelete(false)
	before := r.m.View().ActivityHead().Sequence
	r.send(command.Header{Principal: "pete"}, &command.GroupDelete{Ref: defaultGroup})
	r.do(&command.GroupSweep{Ref: defaultGroup})
	events := r.m.View().RecentEvents()
	if last := events[len(events)-1]; last.Sequence != before+uint64(n)+1 || last.Caller != "pete" || !strings.HasSuffix(last.Operation, "/purge/action") {
		t.Errorf("%d events for %d versions, the last is %+v", last.Sequence-before, n, last)
	}
}

func TestRemoveAVersionsHomeRegion(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 2), "b", "b", "a")})
	if err := r.refuse(gallery.ErrInUse, &command.RegionRemove{Region: "b"}); !strings.Contains(err.Message, "region drain") {
		t.Errorf("no advice in %v", err)
	}
	r.replicate(1, key(disk(1), "a", 1), 1)
	r.do(&command.NodeRemove{ID: node(2)})
	r.do(&command.RegionRemove{Region: "b"})
	r.do(&command.VersionPut{Version: *r.m.View().Version(versionRef(1))})
}

func TestDrainRegion(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b", "c")
	r.setSoftDelete(true)
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 2), "b", "b")})
	r.do(&command.VersionPut{Version: version(2, r.publish(2, 2), "b", "b", "c")})
	r.do(&command.VersionPut{Version: version(3, r.publish(3, 2), "b", "b")})
	r.do(&command.VersionDelete{Ref: versionRef(3)})
	r.do(&command.SnapshotPut{Snapshot: gallery.Snapshot{Ref: gallery.SnapshotRef{GroupRef: defaultGroup, Name: "s"},
		Tenant: tenant, Location: "b", Disk: r.publish(4, 2)}})
	r.do(&command.LockPut{Lock: gallery.Lock{Scope: sub.Scope(), Name: "l", Level: gallery.LockReadOnly}})
	step := func(want int) {
		t.Helper()
		if got := r.do(&command.RegionDrain{Region: "b", To: "a"}).Value.(*command.RegionDrained).Changed; got != want {
			t.Fatalf("changed %d resources, want %d", got, want)
		}
	}
	r.refuse(gallery.ErrNotFound, &command.RegionDrain{Region: "b", To: "d"})
	step(3)
	step(0)
	if r.m.View().Latest("b", versionRef(1).ImageRef) == nil {
		t.Error("the region lost its versions before another one had them")
	}
	for n, at := range map[int]int{1: 1, 2: 3, 3: 1} {
		r.replicate(n, key(disk(n), r.m.View().Node(node(at)).Region, 1), at)
	}
	step(3)
	r.do(&command.NodeRemove{ID: node(2)})
	r.refuse(gallery.ErrInUse, &command.RegionRemove{Region: "b"}) // the snapshot's last replica
	r.replicate(4, key(disk(4), "a", 1), 1)
	r.do(&command.LockDelete{Scope: sub.Scope(), Name: "l"})
	r.do(&command.VersionPut{Version: *r.m.View().Version(versionRef(2))}) // without its home region
	for n, region := range map[int]gallery.RegionName{1: "a", 2: "c", 3: "a", 4: "a"} {
		r.refuse(gallery.ErrInUse, &command.RegionRemove{Region: "b"})
		r.do(r.readBack(key(disk(n), region, 1)))
	}
	r.do(&command.RegionRemove{Region: "b"})
	r.do(&command.VersionPut{Version: r.m.View().DeletedVersion(versionRef(3)).Version, Restore: true})
	for n := 1; n <= 4; n++ {
		if !slices.ContainsFunc(r.m.View().ReplicasOfDisk(disk(n)), (*gallery.Replica).Whole) {
			t.Errorf("disk %d is lost", n)
		}
	}
}
