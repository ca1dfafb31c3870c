package service_test

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

var galleryRef = gallery.GalleryRef{Subscription: memservice.Subscription, Gallery: "g"}

func addTag(key string) resource.Change[gallery.Gallery] {
	return func(g *gallery.Gallery) error {
		if g.Tags == nil {
			g.Tags = map[string]string{}
		}
		g.Tags[key] = "yes"
		return nil
	}
}

func TestConcurrentUpdatesAllTakeEffect(t *testing.T) {
	c := memservice.New(t)
	const writers = 40
	var wg sync.WaitGroup
	for i := range writers {
		wg.Go(func() {
			if _, err := c.Galleries.UpdateGallery(c.Operator, galleryRef, resource.Write{}, addTag(strconv.Itoa(i))); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if g := c.Machine.View().Gallery(galleryRef); len(g.Tags) != writers {
		t.Errorf("%d tags after %d updates", len(g.Tags), writers)
	}
}

func TestUpdateAfterLosingARace(t *testing.T) {
	for _, conditional := range []bool{false, true} {
		c := memservice.New(t)
		c.AddImage()
		rival := *c.Machine.View().Gallery(galleryRef)
		rival.Description = "rival"
		var w resource.Write
		if conditional {
			w.If.ETag = rival.ETag
		}
		overtake := sync.OnceFunc(func() { c.Apply(&command.GalleryPut{Gallery: rival}) })
		ctx := resource.WithCaller(c.Operator, resource.Caller{RequestID: "r"})
		_, err := c.Galleries.UpdateGallery(ctx, galleryRef, w, func(g *gallery.Gallery) error {
			overtake()
			return addTag("mine")(g)
		})
		g := c.Machine.View().Gallery(galleryRef)
		if errors.Is(err, gallery.ErrPrecondition) != conditional || g.Description != "rival" || (len(g.Tags) == 0) != conditional {
			t.Errorf("conditional %v: error %v, gallery %+v", conditional, err, g)
		}
	}
}

func TestRepeatedCreateReturnsTheFirstResult(t *testing.T) {
	c := memservice.New(t)
	ctx := resource.WithCaller(c.Operator, resource.Caller{RequestID: "r", Region: "south"})
	w := resource.Write{If: resource.Condition{Absent: true}}
	first, err := c.Galleries.UpdateGallery(ctx, galleryRef, w, addTag("a"))
	c.Must(nil, err)
	again, err := c.Galleries.UpdateGallery(ctx, galleryRef, w, addTag("a"))
	if err != nil || again.ETag != first.ETag || again.Location != "south" {
		t.Errorf("got %+v, %v; want %+v", again, err, first)
	}
}

func TestUpdatesThatChangeNothing(t *testing.T) {
	c := memservice.New(t)
	c.Must(c.Galleries.UpdateGallery(c.Operator, galleryRef, resource.Write{}, addTag("a")))
	for _, tc := range []struct {
		write resource.Write
		want  error
	}{
		{resource.Write{DryRun: true}, nil},
		{resource.Write{If: resource.Condition{Absent: true}}, gallery.ErrPrecondition},
		{resource.Write{If: resource.Condition{ETag: 1}}, gallery.ErrPrecondition},
		{resource.Write{Group: "other"}, gallery.ErrConflict},
		{resource.Write{Group: "other", MustExist: true}, gallery.ErrNotFound},
	} {
		_, err := c.Galleries.UpdateGallery(c.Operator, galleryRef, tc.write, addTag("b"))
		if tags := c.Machine.View().Gallery(galleryRef).Tags; !errors.Is(err, tc.want) || len(tags) != 1 {
			t.Errorf("%+v: error %v, want %v; tags %v", tc.write, err, tc.want, tags)
		}
	}
}

func TestAllowRemovalIsNotStored(t *testing.T) {
	c := memservice.New(t)
	ref := gallery.VersionRef{ImageRef: c.AddImage().Ref, Version: gallery.Version{Major: 1}}
	disk := c.UploadDisk("south")
	c.Must(c.Galleries.UpdateVersion(c.Operator, ref, resource.Write{}, func(v *gallery.ImageVersion) error {
		v.Disks = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disk}}
		v.Publishing.TargetRegions = []gallery.TargetRegion{{Region: "north"}, {Region: "South"}}
		return nil
	}))
	dropSouth := func(v *gallery.ImageVersion) error {
		v.Publishing.TargetRegions = v.Publishing.TargetRegions[:1]
		return nil
	}
	if _, err := c.Galleries.UpdateVersion(c.Operator, ref, resource.Write{}, dropSouth); !errors.Is(err, gallery.ErrNotAllowed) {
		t.Errorf("without permission: %v", err)
	}
	ctx := resource.WithCaller(c.Operator, resource.Caller{RequestID: "r"})
	c.Must(c.Galleries.UpdateVersion(ctx, ref, resource.Write{AllowRemoval: true}, dropSouth))
	if v := c.Machine.View().Version(ref); v.Safety.AllowDeletionOfReplicatedLocations || len(v.Publishing.TargetRegions) != 1 {
		t.Errorf("stored %+v", v)
	}
}

func TestSourcesNeedPermission(t *testing.T) {
	c := memservice.New(t)
	image, disk, other := c.AddImage(), c.UploadDisk("north"), c.AddTenant("other")
	group := gallery.GroupRef{Subscription: memservice.Subscription, Group: gallery.DefaultGroup}
	snapshot, err := c.Snapshots.UpdateSnapshot(c.Operator, gallery.SnapshotRef{GroupRef: group, Name: "s"}, resource.Write{},
		func(s *gallery.Snapshot) error { s.Disk = disk; return nil })
	c.Must(nil, err)
	publisher := c.As("", "Contributor", image.Scope())
	for ctx, want := range map[context.Context]error{
		publisher:                              gallery.ErrForbidden,
		c.As("other", "Owner", other.Scope()):  gallery.ErrNotFound,
		c.As("other", "Reader", group.Scope()): nil,
	} {
		source, err := c.Sources.Source(ctx, other, snapshot.Scope())
		if !errors.Is(err, want) || err == nil && (!source.Foreign || source.Disks[0].Disk != disk) {
			t.Errorf("got %+v, %v; want %v", source, err, want)
		}
	}
	fromAccount := gallery.Import{URI: "https://store.example/d", Account: "golden"}
	for want, given := range map[error]gallery.ImageVersion{
		gallery.ErrInvalid:   {Disks: []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disk}}},
		gallery.ErrForbidden: {Imports: []gallery.DiskImport{{LUN: gallery.LUNOS, Import: fromAccount}}},
	} {
		ref := gallery.VersionRef{ImageRef: image.Ref, Version: gallery.Version{Major: 1}}
		_, err := c.Galleries.UpdateVersion(publisher, ref, resource.Write{}, func(v *gallery.ImageVersion) error {
			v.Disks, v.Imports = given.Disks, given.Imports
			return nil
		})
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestSourceWithExportDisabledNeedsWritePermission(t *testing.T) {
	c := memservice.New(t)
	c.AddImage()
	group := gallery.GroupRef{Subscription: memservice.Subscription, Group: gallery.DefaultGroup}
	reader, writer := c.As("", "Reader", group.Scope()), c.As("", "Contributor", group.Scope())
	for _, kind := range []gallery.SnapshotKind{gallery.PlainSnapshot, gallery.ManagedDisk} {
		for _, policy := range []gallery.SnapshotName{"AllowAll", "DenyAll"} {
			ref, disk := gallery.SnapshotRef{GroupRef: group, Name: policy, Kind: kind}, c.UploadDisk("north")
			row, err := c.Snapshots.UpdateSnapshot(c.Operator, ref, resource.Write{}, func(s *gallery.Snapshot) error {
				s.Disk, s.Wire = disk, []byte(`{"properties":{"networkAccessPolicy":"`+policy+`"}}`)
				return nil
			})
			c.Must(nil, err)
			for ctx, allowed := range map[context.Context]bool{reader: policy == "AllowAll", writer: true} {
				_, byName := c.Sources.Source(ctx, group.Subscription, row.Scope())
				if byDisk := c.Rights.Disk(ctx, disk); (byName == nil) != allowed || (byDisk == nil) != allowed {
					t.Errorf("%s: got %v and %v, want allowed = %v", row.Scope(), byName, byDisk, allowed)
				}
			}
		}
	}
}
