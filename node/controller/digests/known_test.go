package digests

import (
	"strings"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feedformat"
	"loggia/testing/harness/memservice"
)

func TestKnownDisksAreNotHashedAgain(t *testing.T) {
	r := &rig{Cluster: memservice.New(t)}
	r.image = r.AddImage()
	c := r.controller(r.Machine.View().Nodes("north")[0])
	r.createFeed("a")
	first := r.publish(gallery.Version{Major: 1}, "north", 2)
	system, data := first.Disks[0].Disk, first.Disks[1].Disk

	for i, disks := range [][]gallery.DiskID{{system, data}, {system, data}, {data, system}} {
		row := first
		if i > 0 {
			next := gallery.ImageVersion{Ref: first.Ref, Location: "north", ResourceGroup: first.ResourceGroup,
				Disks: []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disks[0]}, {LUN: 0, Disk: disks[1]}}}
			next.Ref.Version.Major += uint32(i)
			row = r.Apply(&command.VersionPut{Version: next}).(*gallery.ImageVersion)
		}
		r.reads = nil
		for range 8 {
			c.step(t.Context(), r.Machine.View())
		}
		got := r.Machine.View().FeedDigests(row.Ref)
		if wantReads := []int{2, 1, 1}[i]; !got.Complete() || len(r.reads) != wantReads {
			t.Fatalf("%s: %+v after the reads %v", row.Ref, got, r.reads)
		}
		for n, disk := range disks {
			id := feedformat.Identity{Image: "i", Version: row.Ref.Version.String(), Architecture: "x64", Created: row.Created.Unix()}
			hasher, err := feedformat.NewHasher(id, strings.NewReader(string(disk)), int64(len(disk)))
			r.Must(nil, err)
			want, err := hasher.Advance(t.Context(), 1<<20)
			r.Must(nil, err)
			if file := got.Files[n]; file.Size != want.Size || file.SHA256 != want.SHA256 || file.SHA512 != want.SHA512 ||
				n == 0 && (got.Layer != want.Layer || got.Fingerprint != want.Incus) {
				t.Errorf("%s: wrong digests of LUN %d", row.Ref, file.LUN)
			}
		}
	}
}

func TestDigestsAreReusedOnlyFromRelatedVersions(t *testing.T) {
	root := digest.Of([]byte("content"))
	ref := func(name gallery.GalleryName, major uint32) gallery.VersionRef {
		parent := gallery.GalleryRef{Subscription: memservice.Subscription, Gallery: name}
		return gallery.VersionRef{ImageRef: gallery.ImageRef{GalleryRef: parent, Image: "i"}, Version: gallery.Version{Major: major}}
	}
	const hashed, other = "00000000-0000-4000-8000-000000000001", "00000000-0000-4000-8000-000000000002"
	for name, c := range map[string]struct {
		gallery gallery.GalleryName
		disk    gallery.Disk
		failure string
		reused  bool
	}{
		"a copy in another gallery":        {"b", gallery.Disk{ID: hashed, Domain: "ours", Root: root}, "", true},
		"equal content in the gallery":     {"a", gallery.Disk{ID: other, Domain: "ours", Root: root}, "", true},
		"equal content in another gallery": {"b", gallery.Disk{ID: other, Domain: "ours", Root: root}, "", false},
		"equal content in another domain":  {"a", gallery.Disk{ID: other, Domain: "theirs", Root: root}, "", false},
		"other content":                    {"a", gallery.Disk{ID: other, Domain: "ours", Root: digest.Of(nil)}, "", false},
		"a failed computation":             {"a", gallery.Disk{ID: hashed, Domain: "ours", Root: root}, "unreadable", false},
	} {
		s := state.New()
		tx := s.Begin(1, 1, time.Unix(0, 0))
		for _, name := range []gallery.GalleryName{"a", "b"} {
			state.Put(tx, &gallery.Gallery{Ref: ref(name, 1).GalleryRef})
		}
		state.Put(tx, &gallery.Disk{ID: hashed, Domain: "ours", Root: root})
		state.Put(tx, &c.disk)
		state.Put(tx, &gallery.ImageVersion{Ref: ref("a", 1), Disks: []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: hashed}}})
		state.Put(tx, &gallery.FeedDigests{Version: ref("a", 1), Failure: c.failure,
			Files: []gallery.FileDigests{{LUN: gallery.LUNOS, Disk: hashed}}})
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		_, parts := knownDigests(s.View(), &gallery.ImageVersion{Ref: ref(c.gallery, 2)}, c.disk.ID)
		if (parts == feedformat.FileSums|feedformat.LayerSum) != c.reused || !c.reused && parts != 0 {
			t.Errorf("%s: reused the parts %b", name, parts)
		}
	}
}
