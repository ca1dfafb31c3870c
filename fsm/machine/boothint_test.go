package machine_test

import (
	"bytes"
	"strings"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
)

// hinting returns the command that gives the OS disk of a stored version a hint of size bytes.
func (r *harness) hinting(patch, size int) *command.BootHintPut {
	v := r.m.View().Version(versionRef(patch))
	return &command.BootHintPut{Version: v.Ref, LUN: gallery.LUNOS, Root: r.m.View().Disk(v.Disks[0].Disk).Root,
		Order: bytes.Repeat([]byte{1}, size)}
}

func TestBootHintLastsAsLongAsItsVersion(t *testing.T) {
	r, ref := newHarness(t), versionRef(1)
	r.bootstrap("a")
	want := func(size int) {
		t.Helper()
		got := 0
		for _, h := range r.m.View().BootHints(ref) {
			got += len(h.Order)
		}
		if got != size {
			t.Fatalf("%d bytes of hints, want %d", got, size)
		}
	}
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a")})
	etag, first := r.m.View().Version(ref).ETag, r.hinting(1, 10)
	r.do(r.hinting(1, gallery.MaxBootHint))
	r.do(first)
	if r.hinting(1, 0).Check() == nil || r.hinting(1, gallery.MaxBootHint+1).Check() == nil {
		t.Error("an empty or oversized hint is valid")
	}
	r.refuse(gallery.ErrConflict, &command.BootHintPut{Version: ref, LUN: 0, Root: first.Root, Order: first.Order})
	if want(10); r.m.View().Version(ref).ETag != etag {
		t.Error("a hint changed the version's etag")
	}

	r.do(&command.VersionDelete{Ref: ref})
	want(0)
	r.refuse(gallery.ErrNotFound, first)
	r.do(&command.VersionPut{Version: version(1, r.publish(2, 1), "a", "a")})
	r.refuse(gallery.ErrConflict, first)
	r.refuse(gallery.ErrNotFound, &command.BootHintDelete{Version: ref})
	r.do(r.hinting(1, 20))

	r.setSoftDelete(true)
	row := *r.m.View().Version(ref)
	r.do(&command.VersionDelete{Ref: ref})
	r.refuse(gallery.ErrNotFound, &command.BootHintDelete{Version: ref})
	r.do(&command.VersionPut{Version: row, Restore: true})
	want(20)
	r.do(&command.VersionDelete{Ref: ref})
	r.do(&command.VersionPurge{Ref: ref})
	want(0)
}

func TestBootHintsOfASubscriptionAreLimited(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	const fit = gallery.MaxSubscriptionBootHints / (gallery.MaxBootHint + 1024)
	disk := r.publish(1, 1)
	for patch := range fit + 1 {
		r.do(&command.VersionPut{Version: version(patch, disk, "a", "a")})
	}
	for patch := range fit {
		r.do(r.hinting(patch, gallery.MaxBootHint))
	}
	if err := r.refuse(gallery.ErrQuota, r.hinting(fit, gallery.MaxBootHint)); !strings.Contains(err.Message, "subscription") {
		t.Error(err)
	}
	r.do(r.hinting(0, gallery.MaxBootHint)) // a replacement needs no room
	r.do(&command.BootHintDelete{Version: versionRef(0)})
	r.do(r.hinting(fit, gallery.MaxBootHint))
}
