package upload

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"loggia/blobstore/filesystem"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/stores"
	"loggia/node/nodetest"
)

const (
	sub    = gallery.SubscriptionID("00000000-0000-4000-8000-0000000000a1")
	inRG   = "/subscriptions/" + string(sub) + "/resourceGroups/rg/providers/Microsoft.Compute"
	hidden = gallery.DiskID("00000000-0000-4000-8000-000000000063")
)

// reader may use every disk but the hidden one.
type reader struct{ Rights }

func (reader) Disk(_ context.Context, id gallery.DiskID) error {
	if id == hidden {
		return &gallery.Error{Kind: gallery.ErrNotFound}
	}
	return nil
}

// If the client names no base, the bases are the target's newest siblings that are complete here and readable.
func TestDefaultBases(t *testing.T) {
	s := state.New()
	tx := s.Begin(1, 1, time.Unix(0, 0))
	disk := func(n int) gallery.DiskID {
		return gallery.DiskID(fmt.Sprintf("00000000-0000-4000-8000-%012d", n))
	}
	add := func(n int, here bool) gallery.DiskID {
		state.Put(tx, &gallery.Disk{ID: disk(n)})
		r := &gallery.Replica{Key: gallery.ReplicaKey{Disk: disk(n), Region: "a", Slot: gallery.FirstSlot(gallery.ClassStandard)}, Store: "s"}
		if here {
			r.State, r.Finished = gallery.ReplicaCompleted, time.Unix(1, 0)
		}
		state.Put(tx, r)
		return disk(n)
	}
	image := gallery.ImageRef{GalleryRef: gallery.GalleryRef{Subscription: sub, Gallery: "g"}, Image: "i"}
	for n := 60; n < 67; n++ { // 63 is hidden, 65 has no local replica, and 66 also has a data disk
		row := &gallery.ImageVersion{Ref: gallery.VersionRef{ImageRef: image, Version: gallery.Version{Major: uint32(n)}}, Disks: []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: add(n, n != 65)}}}
		if n == 66 {
			row.Disks = append(row.Disks, gallery.VersionDisk{LUN: 0, Disk: add(166, true)})
		}
		state.Put(tx, row)
	}
	other := image
	other.Kind = gallery.ArtifactApplication
	state.Put(tx, &gallery.ImageVersion{Ref: gallery.VersionRef{ImageRef: other, Version: gallery.Version{Major: 99}}, Disks: []gallery.VersionDisk{{Disk: add(99, true)}}})
	rg := gallery.GroupRef{Subscription: sub, Group: "rg"}
	for n := 1; n < 4; n++ { // snapshot 3 is deleted, and 5 is in another group
		state.Put(tx, &gallery.Upload{ID: gallery.UploadID(disk(n)), Disk: add(n, true), Created: time.Unix(int64(n), 0), Target: fmt.Sprintf("%s/snapshots/s%d", inRG, n)})
		if n < 3 {
			state.Put(tx, &gallery.Snapshot{Ref: gallery.SnapshotRef{GroupRef: rg, Name: gallery.SnapshotName(fmt.Sprint("s", n))}, Disk: disk(n), Created: time.Unix(int64(n), 0)})
		}
	}
	rg.Group = "other"
	state.Put(tx, &gallery.Snapshot{Ref: gallery.SnapshotRef{GroupRef: rg, Name: "s5"}, Disk: add(5, true), Created: time.Unix(9, 0)})
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	d := stores.NewRepositoryCache(stores.CacheOptions{})
	d.Add("s", &filesystem.Store{})
	u := New(Options{Rights: reader{}, Region: "a", State: nodetest.State(s.View), Repos: d})
	for target, want := range map[string][]int{
		inRG + "/galleries/g/images/i/versions/70.0.0":       {66, 166, 64, 62},
		inRG + "/galleries/g/applications/i/versions/70.0.0": {99},
		inRG + "/galleries/g/images/none/versions/1.0.0":     {},
		inRG + "/snapshots/new":                              {3, 2, 1},
		"":                                                   {},
	} {
		disks, err := u.bases(t.Context(), s.View(), nil, target, baseSearch{})
		if err != nil {
			t.Errorf("%s: %v", target, err)
		}
		got, ids := []gallery.DiskID{}, []gallery.DiskID{}
		for _, d := range disks {
			got = append(got, d.ID)
		}
		for _, n := range want {
			ids = append(ids, disk(n))
		}
		if !slices.Equal(got, ids) {
			t.Errorf("%s: got %v, want %v", target, got, ids)
		}
	}
}
