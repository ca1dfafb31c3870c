package oci

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"loggia/api/audit"
	"loggia/api/chunks"
	"loggia/api/feed"
	"loggia/api/fileserver"
	"loggia/gallery"
	"loggia/internal/digest"
)

// sameDiskFeed has one image, whose versions all have the same disk.
type sameDiskFeed struct {
	feed.Catalog
	feed.Feed
	image  feed.Image
	served []string
}

func (f *sameDiskFeed) Open(context.Context, string, string) (feed.Feed, error) { return f, nil }
func (f *sameDiskFeed) Image(string) (feed.Image, error)                        { return f.image, nil }

func (f *sameDiskFeed) Source(v feed.Version, _ int, _ fileserver.Format, _ chunks.Hints) (fileserver.Source, error) {
	f.served = append(f.served, v.Number())
	return fileserver.Source{}, gallery.ErrUnavailable
}

func TestAPullCountsForTheVersionOfItsManifest(t *testing.T) {
	disk := digest.Of([]byte("disk"))
	f := &sameDiskFeed{image: feed.Image{Definition: &gallery.Image{}}}
	for major := range uint32(3) {
		f.image.Versions = append(f.image.Versions, feed.Version{Ref: gallery.VersionRef{Version: gallery.Version{Major: major + 1}},
			Digests: &gallery.FeedDigests{Layer: disk, Files: []gallery.FileDigests{{LUN: gallery.LUNOS, SHA256: disk}}}})
	}
	var used []string
	h := audit.Handler(Handler(f, nil, nil, slog.New(slog.DiscardHandler)), nil,
		func(u audit.Use) { used = append(used, path.Base(u.Resource)) }, func(*http.Request) bool { return false })
	request := func(client, method, kind string, d digest.Digest) {
		r := httptest.NewRequest(method, "/v2/f/os/"+kind+"/sha256:"+d.String(), nil)
		r.RemoteAddr = client + ":1"
		h.ServeHTTP(httptest.NewRecorder(), r)
	}
	one, two := documents(f.image.Versions[0]), documents(f.image.Versions[1])
	request("a", "GET", "manifests", one.ContainerDisk.Digest)
	request("b", "GET", "manifests", two.Artifact.Digest)
	request("c", "GET", "manifests", one.Index.Digest)
	request("c", "HEAD", "manifests", one.Artifact.Digest)
	for _, client := range []string{"a", "b", "c"} {
		request(client, "GET", "blobs", disk)
	}
	if got := fmt.Sprint(used, f.served); got != "[1.0.0 2.0.0] [1.0.0 2.0.0 3.0.0]" {
		t.Errorf("used and served: %s", got)
	}
}
