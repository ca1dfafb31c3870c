package simplestreams

import (
	"testing"

	"loggia/api/feed"
	"loggia/gallery"
)

func TestGuestOS(t *testing.T) {
	for _, c := range []struct{ name, osType, want string }{
		{"rocky", "Linux", "rocky"},
		{"ws2022", "Windows", "windows ws2022"},
		{"windows-11", "Windows", "windows-11"},
		{"windows-builder", "Linux", "win-builder"},
	} {
		if got := guestOS(feed.Image{Name: c.name, Definition: &gallery.Image{OSType: c.osType}}); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
