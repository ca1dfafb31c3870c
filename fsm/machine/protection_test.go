package machine_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

func harnessWithVersion(t *testing.T, clusterVersion uint32) (*harness, *gallery.ImageVersion) {
	r := newHarness(t)
	r.bootstrapAt(clusterVersion, "a", "b")
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a", "b")})
	return r, r.m.View().Version(versionRef(1))
}

func (r *harness) changeGallery(change func(*gallery.Gallery)) {
	g := *r.m.View().Gallery(galleryRef("g"))
	change(&g)
	r.do(&command.GalleryPut{Gallery: g})
}

func TestLocksAtEveryScope(t *testing.T) {
	for _, level := range []gallery.LockLevel{gallery.LockCanNotDelete, gallery.LockReadOnly} {
		for _, depth := range []int{2, 4, 8, 10, 12} {
			r, v := harnessWithVersion(t, command.CurrentVersion)
			scope := strings.Join(strings.Split(v.Scope(), "/")[:depth+1], "/")
			r.refuse(gallery.ErrNotFound, &command.LockPut{Lock: gallery.Lock{Scope: scope + "0", Name: "l", Level: level}})
			r.do(&command.LockPut{Lock: gallery.Lock{Scope: strings.ToUpper(scope), Name: "Keep", Level: level}})
			for _, c := range []command.Command{
				&command.VersionDelete{Ref: v.Ref}, &command.ImageDelete{Ref: v.Ref.ImageRef}, &command.GalleryDelete{Ref: v.Ref.GalleryRef},
				&command.GroupDelete{Ref: gallery.GroupRef{Subscription: sub, Group: gallery.DefaultGroup}},
				&command.SubscriptionDelete{ID: sub},
			} {
				if err := r.refuse(gallery.ErrLocked, c); !strings.Contains(err.Message, " on "+gallery.DescribeScope(scope)+";") {
					t.Errorf("the error does not name %s: %v", scope, err)
				}
			}
			if level == gallery.LockReadOnly {
				r.refuse(gallery.ErrLocked, &command.VersionPut{Version: *v})
			} else {
				r.do(&command.VersionPut{Version: *v})
			}
			if depth == 12 { // this sibling's id has the locked id as a prefix
				r.do(&command.VersionPut{Version: version(10, disk(1), "a", "a")})
				r.do(&command.VersionDelete{Ref: versionRef(10)})
			}
			r.replicate(1, key(disk(1), "b", 1), 2)
			r.do(&command.LockDelete{Scope: scope, Name: "keep"})
			r.do(&command.VersionDelete{Ref: v.Ref})
		}
	}
}

func TestSoftDeleteKeepsReplicasUntilExpiry(t *testing.T) {
	r, v := harnessWithVersion(t, command.CurrentVersion)
	r.changeGallery(func(g *gallery.Gallery) { g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true} })
	r.refuse(gallery.ErrInUse, &command.GroupDelete{Ref: gallery.GroupRef{Subscription: sub, Group: gallery.DefaultGroup}})
	r.do(&command.VersionDelete{Ref: v.Ref})
	r.refuse(gallery.ErrConflict, &command.VersionPut{Version: *v})
	r.refuse(gallery.ErrInUse, &command.ImageDelete{Ref: v.Ref.ImageRef})
	if err := r.m.Restore(bytes.NewReader(r.snapshot())); err != nil {
		t.Fatal(err)
	}
	const week = 7 * 24 * time.Hour
	r.now = r.now.Add(week - time.Second)
	r.do(&command.ExpireUploads{})
	r.do(&command.ExpireDeletedVersions{})
	r.replicate(1, key(disk(1), "b", 1), 2)
	if r.m.View().Latest("a", v.Ref.ImageRef) != nil {
		t.Error("a soft-deleted version is the latest")
	}
	r.do(&command.VersionPut{Version: *v, Restore: true})
	if back := r.m.View().Latest("b", v.Ref.ImageRef); back == nil || !back.Created.Equal(v.Created) {
		t.Fatalf("restored as %+v", back)
	}

	r.do(&command.VersionDelete{Ref: v.Ref})
	r.do(&command.LockPut{Lock: gallery.Lock{Scope: sub.Scope(), Name: "l", Level: gallery.LockCanNotDelete}})
	r.refuse(gallery.ErrLocked, &command.VersionPurge{Ref: v.Ref})
	r.now = r.now.Add(week)
	r.refuse(gallery.ErrNotFound, &command.VersionPut{Version: *v, Restore: true})
	r.do(&command.ExpireDeletedVersions{})
	if r.m.View().Disk(disk(1)) != nil {
		t.Error("the disk outlived the retention period")
	}
}

func TestSoftDeleteStoredByTheFirstRelease(t *testing.T) {
	for _, upgraded := range []bool{false, true} {
		r, v := harnessWithVersion(t, 9)
		r.changeGallery(func(g *gallery.Gallery) {
			g.Wire = []byte(`{"properties":{"softDeletePolicy":{"isSoftDeleteEnabled":true}}}`)
		})
		if upgraded {
			r.do(&command.ClusterSetVersion{Version: 10})
		}
		r.do(&command.VersionDelete{Ref: v.Ref})
		if kept, logged := r.m.View().Disk(disk(1)) != nil, r.m.View().ActivityHead().Sequence > 0; kept != upgraded || logged != upgraded {
			t.Errorf("upgraded %v: kept %v, logged %v", upgraded, kept, logged)
		}
		r.changeGallery(func(g *gallery.Gallery) { g.Wire = nil })
		r.do(&command.GroupDelete{Ref: gallery.GroupRef{Subscription: sub, Group: gallery.DefaultGroup}})
		if r.m.View().Disk(disk(1)) != nil {
			t.Error("the disk outlived its resource group")
		}
	}
}

func TestEventsHaveTheOutcome(t *testing.T) {
	r, v := harnessWithVersion(t, command.CurrentVersion)
	before := r.m.View().ActivityHead().Sequence
	r.start(1, gallery.OperationUpdate, &command.VersionPut{Version: *v})
	for range 2 { // a repeated request is logged once
		r.send(command.Header{RequestID: "r", Origin: &gallery.Origin{Note: "note"}}, &command.ImageDelete{Ref: v.Ref.ImageRef})
	}
	r.replicate(1, key(disk(1), "b", 1), 2)
	r.start(2, gallery.OperationDelete, &command.VersionDelete{Ref: v.Ref})
	var got []string
	for _, e := range r.m.View().RecentEvents()[before:] {
		operation := strings.TrimPrefix(e.Operation, "Microsoft.Compute/galleries/images/")
		got = append(got, strings.TrimSpace(operation+" "+e.Status+" "+e.Code+" "+e.Note))
	}
	want := []string{"versions/write Accepted", "delete Failed CannotDeleteResource note", "versions/write Succeeded", "versions/delete Succeeded"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRegionWithTheOnlyDataKey(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b", "c")
	set := gallery.EncryptionSet{Location: "b", KeyURL: "https://v/keys/k", Domain: gallery.EncryptedDomain(tenant, id[string](9, 1)),
		Ref: gallery.EncryptionSetRef{GroupRef: gallery.GroupRef{Subscription: sub, Group: gallery.DefaultGroup}, Name: "s"}}
	r.do(&command.EncryptionSetPut{Set: set})
	r.do(&command.DataKeyReport{Domain: set.Domain, Region: "b", Node: node(2), Fingerprint: root(1),
		Wrapped: gallery.WrappedKey{Revision: r.index, KeyName: "k", Ciphertext: "file:1:AA"}})
	r.do(&command.NodeRemove{ID: node(2)})
	r.do(&command.NodeRemove{ID: node(3)})
	r.do(&command.RegionRemove{Region: "c"})
	if err := r.refuse(gallery.ErrInUse, &command.RegionRemove{Region: "b"}); !strings.Contains(err.Message, set.Ref.Scope()) {
		t.Errorf("the error does not name the set: %v", err)
	}
	r.do(&command.RegionRemove{Region: "b", Lost: true})
	r.refuse(gallery.ErrNotAllowed, &command.UploadOpen{ID: upload(1), Domain: set.Domain, Region: "a", Store: store(1),
		Node: node(1), Content: gallery.ContentDisk, Size: 1 << 20, Lease: lease, Life: life})
}

func TestRemovedRegionLeavesNoWrappedKey(t *testing.T) {
	for _, otherCopyError := range []string{"", "the key is missing"} {
		r := newHarness(t)
		r.bootstrap("a", "b", "c")
		set := gallery.EncryptionSet{Location: "b", KeyURL: "https://v/keys/k", Domain: gallery.EncryptedDomain(tenant, id[string](9, 1)),
			Ref: gallery.EncryptionSetRef{GroupRef: gallery.GroupRef{Subscription: sub, Group: gallery.DefaultGroup}, Name: "s"}}
		r.do(&command.EncryptionSetPut{Set: set})
		wrapped := gallery.WrappedKey{Revision: r.index, KeyName: "k", Ciphertext: "file:1:AA"}
		for i, region := range []gallery.RegionName{"a", "b", "c"} {
			r.do(&command.UploadOpen{ID: upload(i + 1), Domain: set.Domain, Region: region, Store: store(i + 1),
				Node: node(i + 1), Content: gallery.ContentDisk, Size: 1 << 20, Lease: lease, Life: life})
			r.do(&command.DataKeyReport{Domain: set.Domain, Region: region, Node: node(i + 1), Fingerprint: root(1), Wrapped: wrapped})
		}
		if otherCopyError != "" {
			r.do(&command.DataKeyReport{Domain: set.Domain, Region: "a", Node: node(1), Previous: wrapped.Ciphertext, Error: otherCopyError})
		}
		r.do(&command.RegionRemove{Region: "c", Lost: true})
		r.do(&command.RegionRemove{Region: "b", Lost: true})
		got := r.m.View().EncryptionSet(set.Ref)
		if kept := got.KeyIn("b").Wrapped == wrapped; kept != (otherCopyError != "") || got.KeyIn("c") != nil || got.KeyIn("a").Wrapped != wrapped {
			t.Errorf("with the error %q in a: %+v", otherCopyError, got.Keys)
		}
	}
}

func TestRestoreAfterARegionWasRestricted(t *testing.T) {
	r := newHarness(t)
	r.bootstrapAt(command.CurrentVersion, "a", "b", "c")
	v := version(1, r.publish(1, 1), "a", "a", "b")
	r.do(&command.VersionPut{Version: v})
	r.changeGallery(func(g *gallery.Gallery) { g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true} })
	r.do(&command.VersionDelete{Ref: v.Ref})
	for _, region := range []gallery.RegionName{"a", "b", "c"} {
		r.do(&command.RegionRestrict{Region: region, Restricted: true})
	}
	r.refuse(gallery.ErrNotAllowed, &command.VersionPut{Version: version(1, disk(1), "a", "a", "b", "c"), Restore: true})
	r.do(&command.VersionPut{Version: v, Restore: true})
}
