package machine_test

import (
	"fmt"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

func TestDownloadURLsAreLimitedAndPruned(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	ref, disk := versionRef(1), r.publish(1, 1)
	r.do(&command.VersionPut{Version: version(1, disk, "a", "a")})
	create := func(n int) *command.DownloadURLCreate {
		return &command.DownloadURLCreate{TTL: 24 * time.Hour, URL: gallery.DownloadURL{Version: ref, Disk: disk, Path: "/p",
			ID: gallery.AccessID(fmt.Sprintf("00000000-0000-4000-8000-%012d", n))}}
	}
	for n := range gallery.MaxDownloadURLs {
		r.do(create(n))
	}
	result := r.send(command.Header{Principal: "ops"}, create(gallery.MaxDownloadURLs))
	if err := result.Failure(); gallery.KindOf(err) != gallery.ErrQuota {
		t.Fatalf("above the limit: %v", err)
	}
	r.now = r.now.Add(25 * time.Hour)
	r.do(create(gallery.MaxDownloadURLs))
	if got, want := len(r.m.View().DownloadURLs(ref)), 1+max(0, gallery.MaxDownloadURLs-command.MaxExpired); got != want {
		t.Errorf("%d URLs remain, want %d", got, want)
	}
}
