package machine_test

import (
	"slices"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

func (r *harness) changeImage(change func(*gallery.Image)) *command.ImagePut {
	row := *r.m.View().Image(versionRef(0).ImageRef)
	change(&row)
	return &command.ImagePut{Image: row}
}

func (r *harness) enableSoftDelete() {
	g := *r.m.View().Gallery(galleryRef("g"))
	g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true}
	r.do(&command.GalleryPut{Gallery: g})
}

func (r *harness) addEncryptionSet() gallery.EncryptionSet {
	set := gallery.EncryptionSet{Location: "a", KeyURL: "https://v/keys/k", Domain: gallery.EncryptedDomain(tenant, id[string](9, 1)),
		Ref: gallery.EncryptionSetRef{GroupRef: gallery.GroupRef{Subscription: sub, Group: gallery.DefaultGroup}, Name: "s"}}
	r.do(&command.EncryptionSetPut{Set: set})
	return set
}

func TestRequiredEncryptionRefusesNewPlaintext(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	r.enableSoftDelete()
	set, d := r.addEncryptionSet(), r.publish(1, 1)
	r.do(&command.VersionPut{Version: version(1, d, "a")})
	r.do(&command.VersionPut{Version: version(2, d, "a")})
	r.do(&command.VersionDelete{Ref: versionRef(2)})
	r.do(r.changeImage(func(i *gallery.Image) { i.RequireEncryption = true }))

	r.do(&command.VersionPut{Version: version(1, d, "a", "a", "b")})
	r.refuse(gallery.ErrNotAllowed, &command.VersionPut{Version: version(2, d, "a"), Restore: true})
	next := version(3, d, "a")
	r.refuse(gallery.ErrNotAllowed, &command.VersionPut{Version: next})
	open := command.UploadOpen{ID: upload(2), Domain: gallery.DomainOf(tenant), Region: "a", Store: store(1), Node: node(1),
		Content: gallery.ContentDisk, Size: 1 << 20, Lease: lease, Life: life, Target: next.Scope()}
	r.refuse(gallery.ErrNotAllowed, &open)
	open.Domain = set.Domain
	r.do(&open)

	next.Disks = nil
	for _, lun := range []int{gallery.LUNOS, 0} {
		next.Imports = append(next.Imports, gallery.DiskImport{LUN: lun,
			Import: gallery.Import{ID: id[gallery.ImportID](8, lun+2), URI: "https://example.com/" + string(rune('b'+lun))}})
	}
	next.Encryption = []gallery.DiskEncryption{{Region: "a", LUN: 0, Set: set.Ref}}
	r.refuse(gallery.ErrNotAllowed, &command.VersionPut{Version: next})
	next.Encryption[0].LUN = gallery.LUNOS
	r.do(&command.VersionPut{Version: next})
}

func TestDefaultsFollowRegionsAndSets(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b", "c", "d")
	set := r.addEncryptionSet()
	with := func(set *gallery.EncryptionSetRef, regions ...gallery.DefaultRegion) *command.ImagePut {
		return r.changeImage(func(i *gallery.Image) { i.Defaults = gallery.ImageDefaults{Regions: regions, EncryptionSet: set} })
	}
	r.refuse(gallery.ErrInvalid, with(nil, gallery.DefaultRegion{Region: "nowhere"}))
	r.refuse(gallery.ErrInvalid, with(nil, gallery.DefaultRegion{Region: "a", StorageClass: gallery.PremiumLRS}))
	r.refuse(gallery.ErrInvalid, with(&gallery.EncryptionSetRef{GroupRef: set.Ref.GroupRef, Name: "missing"}))
	r.do(with(&set.Ref, gallery.DefaultRegion{Region: "b", ReplicaCount: 2}, gallery.DefaultRegion{Region: "c"}))

	r.refuse(gallery.ErrInUse, &command.EncryptionSetDelete{Ref: set.Ref})
	r.do(&command.RegionDrain{Region: "b", To: "d"})
	r.do(&command.RegionRemove{Region: "c", Lost: true})
	got := r.m.View().Image(versionRef(0).ImageRef).Defaults.Regions
	if want := []gallery.DefaultRegion{{Region: "d", ReplicaCount: 2}}; !slices.Equal(got, want) {
		t.Errorf("default regions %+v, want %+v", got, want)
	}
	r.do(with(nil))
	r.do(&command.EncryptionSetDelete{Ref: set.Ref})
}

func TestDownloadsLastUntilThePurge(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	r.enableSoftDelete()
	d, ref := r.publish(1, 1), versionRef(1)
	r.do(&command.VersionPut{Version: version(1, d, "a")})
	r.do(&command.VersionPut{Version: version(2, d, "a")})
	published := r.m.View().Version(ref).Created
	report := func(batch uint64, want int64) {
		t.Helper()
		r.do(&command.DownloadReport{Batch: batch,
			Entries: []command.DownloadEntry{{Version: ref, Published: published, Count: 2, Last: r.now.Add(time.Hour)}}})
		if got := r.m.View().Downloads(ref); got.Count != want || got.Last.After(r.now) || got.Last.IsZero() != (want == 0) {
			t.Fatalf("after batch %d: %+v, want %d downloads and no future time", batch, got, want)
		}
	}
	report(1, 2)
	report(1, 2)
	r.do(&command.VersionDelete{Ref: ref})
	report(2, 4)
	r.do(&command.VersionPurge{Ref: ref})
	report(3, 0)
	r.now = r.now.Add(time.Minute)
	r.do(&command.VersionPut{Version: version(1, d, "a")})
	report(4, 0)
	published = r.m.View().Version(ref).Created
	report(5, 2)
	r.do(&command.VersionDelete{Ref: ref, Purge: true})
	report(6, 0)
}

func TestKeepUsedSparesADownloadedVersion(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	d := r.publish(1, 1)
	for patch := range 2 {
		r.do(&command.VersionPut{Version: version(patch, d, "a")})
	}
	r.do(r.changeImage(func(i *gallery.Image) { i.Retention = gallery.RetentionPolicy{MaxVersions: 1, KeepUsed: 2 * time.Hour} }))
	old := r.m.View().Version(versionRef(0))
	r.do(&command.DownloadReport{Batch: 1, Entries: []command.DownloadEntry{{Version: old.Ref, Published: old.Created, Last: r.now}}})
	remove := &command.RetentionApply{Ref: old.Ref, Do: gallery.RetentionDelete}
	r.now = r.now.Add(time.Hour)
	r.refuse(gallery.ErrPrecondition, remove)
	r.now = r.now.Add(2 * time.Hour)
	r.do(remove)
}

func TestACustomRoleKeepsTheNameImagePublisher(t *testing.T) {
	r := newHarness(t)
	r.bootstrapAt(rbac.BuiltInSince(rbac.ImagePublisher)-1, "a")
	role := gallery.RoleDefinition{ID: id[gallery.RoleID](7, 1), Tenant: tenant, Name: "Image Publisher",
		Permissions: []gallery.Permission{{Actions: []string{"*/read"}}}, AssignableScopes: []string{"/"}}
	r.do(&command.RolePut{Role: role})
	r.do(&command.ClusterSetVersion{Version: rbac.BuiltInSince(rbac.ImagePublisher)})
	r.do(&command.RolePut{Role: role})
	r.do(&command.RoleDelete{ID: role.ID})
	r.refuse(gallery.ErrConflict, &command.RolePut{Role: role})
}
