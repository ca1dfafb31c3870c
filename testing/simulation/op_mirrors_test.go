//go:build full

package simulation

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/transfer/serve/servetest"
)

func init() { register(operation{"change a vendor's file", 3, (*sim).changeVendorFile}) }

// mirror follows a vendor for a third tenant. Each imported version is checked and then deleted, so between
// operations the image is empty and must stay so: no file is imported twice.
type mirror struct {
	owner  *tenant
	served *atomic.Pointer[vendorFiles]
}

// vendorFiles are the vendor's disk, and the disk whose checksum it lists.
type vendorFiles struct{ disk, listed []byte }

const (
	mirrorGallery  = "mirrored"
	mirrorInterval = 5 * time.Minute
)

func (m mirror) gallery() galleryState { return galleryState{owner: m.owner, name: mirrorGallery} }

func (m mirror) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	files := m.served.Load()
	if r.URL.Path == "/SHA256SUMS" {
		fmt.Fprintf(w, "%x  disk.raw\n", sha256.Sum256(files.listed))
		return
	}
	w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sha256.Sum256(files.disk)))
	http.ServeContent(w, r, "disk.raw", time.Time{}, bytes.NewReader(files.disk))
}

func (m mirror) check(s *sim) {
	m.sync(s, v1.MirrorCurrent)
	m.expectVersions(s, 0)
}

// sync requests a check and waits for its outcome.
func (m mirror) sync(s *sim, want string) v1.Mirror {
	s.must(m.owner.user, "sync the mirror", func(ctx context.Context, c *session) error {
		_, err := c.SyncMirror(ctx, mirrorGallery, "os")
		return err
	})
	return m.await(s, want)
}

func (m mirror) await(s *sim, want string) (got v1.Mirror) {
	s.eventually(documented, m.owner.user, s.nodeIn(), "the mirror becomes "+want, func(ctx context.Context, c *session) (err error) {
		if got, err = c.Mirror(ctx, mirrorGallery, "os"); err == nil && got.State != want {
			return fmt.Errorf("%+v", got)
		}
		return err
	})
	return got
}

func (m mirror) expectVersions(s *sim, want int) {
	if got := s.listVersions(m.gallery(), "os", s.nodeIn()); len(got) != want {
		s.violate(documented, "the mirror's image has the versions %v, want %d", got, want)
	}
}

func (s *sim) createMirror(first []byte) mirror {
	m := mirror{s.createTenant("cat"), new(atomic.Pointer[vendorFiles])}
	m.served.Store(&vendorFiles{first, first})
	listener, err := s.net.Host(vendorIP).Listen("80")
	s.require(err)
	server := &http.Server{Handler: m}
	go server.Serve(listener)
	s.t.Cleanup(func() { server.Close() })
	s.must(m.owner.user, "create a gallery", arm(http.MethodPut, m.gallery().id(), galleriesAPI, object{"location": "a"}))
	region := pick(s, s.regionNames())
	s.must(m.owner.user, "create a mirror", func(ctx context.Context, c *session) error {
		_, err := c.PutImage(ctx, v1.Image{Gallery: mirrorGallery, Name: "os", OSType: "Linux", OSState: "Generalized",
			HyperVGeneration: "V2", Architecture: "x64", Publisher: "p", Offer: "o", SKU: "s"}, client.Precondition{})
		_, e := c.PutMirror(ctx, mirrorGallery, "os", v1.MirrorSettings{URL: "http://" + vendorIP + "/disk.raw",
			Checksums: "http://" + vendorIP + "/SHA256SUMS", Location: region, IntervalSeconds: int64(mirrorInterval.Seconds())})
		return errors.Join(err, e)
	})
	s.model["mirror"] = m
	return m
}

// changeVendorFile replaces the file, sometimes while something blocks the import, and expects exactly one version.
func (s *sim) changeVendorFile() {
	data := append(servetest.Solid(s.rand, 24<<10), make([]byte, 1<<20-24<<10)...)
	m, ok := some[mirror](s)
	switch {
	case !ok:
		m = s.createMirror(data)
	case s.oneIn(3): // the list changes before the file
		m.served.Store(&vendorFiles{m.served.Load().disk, data})
		m.sync(s, v1.MirrorFailing)
	case s.oneIn(2):
		l := lock{m.owner, m.gallery().id(), "ReadOnly"}
		s.putLock(l)
		m.served.Store(&vendorFiles{data, data})
		<-time.After(mirrorInterval + time.Minute)
		m.await(s, v1.MirrorFailing)
		m.expectVersions(s, 0)
		s.unlock(l)
	}
	s.startMishap()
	m.served.Store(&vendorFiles{data, data})
	got := m.sync(s, v1.MirrorCurrent)
	m.expectVersions(s, 1)

	v := version{gallery: mirrorGallery, image: "os", name: got.Version}
	v.content = content{owner: m.owner, id: m.gallery().id() + "/images/os/versions/" + v.name, data: data}
	s.read(s.ownPull(v), v.content, got.Location)
	s.write(request{by: pick(s, s.tenants).visiting(m.owner), what: "sync another tenant's mirror", refused: refusals{gallery.ErrForbidden},
		do: func(ctx context.Context, c *session) error {
			_, err := c.SyncMirror(ctx, mirrorGallery, "os")
			return err
		}})
	s.write(request{by: m.owner.user, what: "delete " + v.String(), repeated: gallery.ErrNotFound,
		do: func(ctx context.Context, c *session) error {
			return c.DeleteVersion(ctx, v.gallery, v.image, v.name, client.Precondition{})
		}})
}
