package machine_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
)

func feedSecret(n int) gallery.AccessID { return id[gallery.AccessID](0x61, n) }

func createFeed(name string, secret gallery.AccessID, images ...gallery.ImageName) *command.FeedCreate {
	return &command.FeedCreate{Feed: gallery.Feed{Name: name, Gallery: versionRef(1).GalleryRef, SecretID: secret, Images: images}}
}

func reportDigests(v *gallery.ImageVersion, n int, failure string) *command.FeedDigests {
	file := gallery.FileDigests{LUN: gallery.LUNOS, Disk: v.Disks[0].Disk, Size: 1, SHA256: root(n), SHA512: [64]byte{1}}
	return &command.FeedDigests{Digests: gallery.FeedDigests{Version: v.Ref, Files: []gallery.FileDigests{file},
		Layer: root(n), Fingerprint: root(n), Architecture: gallery.ArchX64, Created: v.Created.Unix(), Failure: failure}}
}

func TestFeedCommands(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	g := versionRef(1).GalleryRef
	for _, name := range []string{"", "Golden", "a.b", "a--b", "-a", "a/b"} {
		if createFeed(name, "").Check() == nil {
			t.Errorf("the name %q was accepted", name)
		}
	}
	r.refuse(gallery.ErrNotFound, createFeed("golden", "", "missing"))
	r.do(createFeed("golden", feedSecret(1)))
	r.do(createFeed("open", ""))
	r.refuse(gallery.ErrConflict, createFeed("golden", ""))
	r.refuse(gallery.ErrNotAllowed, &command.FeedRotate{Gallery: g, Name: "open", SecretID: feedSecret(2)})
	r.refuse(gallery.ErrNotFound, &command.FeedDelete{Gallery: galleryRef("other"), Name: "golden"})

	scope := r.m.View().Gallery(g).Scope()
	r.do(&command.LockPut{Lock: gallery.Lock{Scope: scope, Name: "keep", Level: gallery.LockReadOnly}})
	r.refuse(gallery.ErrLocked, createFeed("third", ""))
	r.refuse(gallery.ErrLocked, &command.FeedDelete{Gallery: g, Name: "golden"})
	r.do(&command.FeedRotate{Gallery: g, Name: "golden", SecretID: feedSecret(2)})
	r.do(&command.LockDelete{Scope: scope, Name: "keep"})

	restored := machine.New()
	if err := restored.Restore(bytes.NewReader(r.snapshot())); err != nil {
		t.Fatal(err)
	}
	if v := restored.View(); v.FeedBySecret(feedSecret(1)) != nil || v.FeedBySecret(feedSecret(2)).Address != "golden" {
		t.Error("the rotation did not replace the secret")
	}
	for n := 2; n < gallery.MaxFeedsPerGallery; n++ {
		r.do(createFeed(fmt.Sprint("f", n), ""))
	}
	r.refuse(gallery.ErrQuota, createFeed("more", ""))
}

func TestFeedsEndWithTheirImagesAndGallery(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	first, second := versionRef(1).ImageRef, image("second", "a")
	r.do(&command.ImagePut{Image: second})
	r.do(createFeed("all", ""))
	r.do(createFeed("both", "", "SECOND", first.Image, "second"))
	r.do(createFeed("one", "", "second"))
	r.do(&command.ImageDelete{Ref: second.Ref})
	if v := r.m.View(); v.Feed("one") != nil || !slices.Equal(v.Feed("both").Images, []gallery.ImageName{first.Image}) {
		t.Errorf("a filter still names the deleted image: %+v, %+v", v.Feed("one"), v.Feed("both"))
	}
	r.do(&command.ImageDelete{Ref: first})
	r.do(&command.GalleryDelete{Ref: first.GalleryRef})
	if left := r.m.View().Feeds(); len(left) > 0 {
		t.Errorf("feed %s outlived its gallery", left[0].Name)
	}
}

func TestFeedDigestsAreWrittenOnce(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	ref := versionRef(1)
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a")})
	old := r.m.View().Version(ref)
	r.do(reportDigests(old, 1, "unreadable"))
	r.do(reportDigests(old, 1, "unreadable"))
	if failed := r.m.View().FailedFeedDigests(); len(failed) != 1 || failed[0].Failures != 2 {
		t.Fatalf("failures: %+v", failed)
	}
	r.do(reportDigests(old, 2, ""))
	r.do(reportDigests(old, 3, ""))
	r.do(reportDigests(old, 3, "late"))
	if v := r.m.View(); v.FeedDigests(ref).Layer != root(2) || len(v.FailedFeedDigests()) > 0 {
		t.Errorf("the first complete report did not stay: %+v", v.FeedDigests(ref))
	}

	r.do(&command.VersionDelete{Ref: ref})
	r.do(&command.VersionPut{Version: version(1, r.publish(2, 1), "a", "a")})
	r.refuse(gallery.ErrNotFound, reportDigests(old, 2, ""))
	if r.m.View().FeedDigests(ref) != nil {
		t.Error("a new version inherited the digests of the deleted one")
	}

	g := *r.m.View().Gallery(ref.GalleryRef)
	g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true}
	r.do(&command.GalleryPut{Gallery: g})
	r.do(reportDigests(r.m.View().Version(ref), 4, ""))
	r.do(&command.VersionDelete{Ref: ref})
	if !r.m.View().FeedDigests(ref).Complete() {
		t.Error("soft delete dropped the digests")
	}
	r.do(&command.VersionPurge{Ref: ref})
	if r.m.View().FeedDigests(ref) != nil {
		t.Error("the purge left the digests")
	}
}
