//go:build full

package simulation

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/transfer/serve/servetest"
)

func init() {
	register(
		operation{"change a vendor's file", 3, (*sim).changeVendorFile},
		operation{"offer an earlier build again", 3, with((*sim).repeatVendorFile)},
		operation{"reach a vendor's server that lags", 1, with((*sim).lagVendorFile)},
	)
}

// mirror follows a vendor for a third tenant. Each build becomes one version, however often the vendor offers it.
type mirror struct {
	owner  *tenant
	served *atomic.Pointer[vendorFiles]
	builds []version // oldest first; deleted ones are gone for good
}

// vendorFiles are the vendor's disk, the disk whose checksum it lists, and the date of the former.
type vendorFiles struct {
	disk, listed []byte
	modified     time.Time
}

// vendorDate is the date of every build, except that of a server that lags.
var vendorDate = time.Date(2001, 2, 3, 4, 5, 6, 0, time.UTC)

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
	w.Header().Set("Date", vendorDate.Add(time.Hour).Format(http.TimeFormat)) // virtual time starts in 2000
	http.ServeContent(w, r, "disk.raw", files.modified, bytes.NewReader(files.disk))
}

func (m mirror) check(s *sim) {
	if s.expiryHeld() {
		m.await(s, v1.MirrorWaiting)
	} else {
		m.sync(s, v1.MirrorCurrent)
	}
	m.expectBuilds(s)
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

// expectBuilds requires that the image has exactly the versions of the builds.
func (m mirror) expectBuilds(s *sim) {
	var want []string
	broken := documented
	for _, v := range m.builds {
		if v.live() {
			want = append(want, v.name)
		}
		if v.isRevoked() && bytes.Equal(v.data, m.served.Load().disk) {
			broken = staysRevoked
		}
	}
	slices.Sort(want)
	if got := s.listVersions(m.gallery(), "os", s.nodeIn()); !slices.Equal(got, want) {
		s.violate(broken, "the mirror's image has the versions %v, want %v", got, want)
	}
	if len(want) == 0 {
		return
	}
	s.eventually(documented, m.owner.user, s.nodeIn(), "the mirror's definition is final", func(ctx context.Context, c *session) error {
		image, err := c.Image(ctx, mirrorGallery, "os")
		if err == nil && (image.Provisional || image.HyperVGeneration != "V2") {
			return fmt.Errorf("it is %+v", image)
		}
		return err
	})
}

func (s *sim) createMirror(first []byte) mirror {
	m := mirror{owner: s.createTenant("cat"), served: new(atomic.Pointer[vendorFiles])}
	m.served.Store(&vendorFiles{first, first, vendorDate})
	listener, err := s.net.Host(vendorIP).Listen("80")
	s.require(err)
	server := &http.Server{Handler: m}
	go server.Serve(listener)
	s.t.Cleanup(func() { server.Close() })
	s.must(m.owner.user, "create a gallery", arm(http.MethodPut, m.gallery().id(), galleriesAPI, object{"location": "a"}))
	s.must(m.owner.user, "create an image", func(ctx context.Context, c *session) error {
		_, err := c.PutImage(ctx, v1.Image{Gallery: mirrorGallery, Name: "os", OSType: "Linux", OSState: "Generalized",
			HyperVGeneration: "V2", Architecture: "x64", Publisher: "p", Offer: "o", SKU: "s", Provisional: true}, client.Precondition{})
		return err
	})
	m.put(s)
	return m
}

// put creates the mirror in a random region.
func (m mirror) put(s *sim) {
	settings := v1.MirrorSettings{URL: "http://" + vendorIP + "/disk.raw", Checksums: "http://" + vendorIP + "/SHA256SUMS",
		Location: pick(s, s.regionNames()), IntervalSeconds: int64(mirrorInterval.Seconds())}
	s.must(m.owner.user, "create a mirror", func(ctx context.Context, c *session) error {
		_, err := c.PutMirror(ctx, mirrorGallery, "os", settings)
		return err
	})
}

// changeVendorFile replaces the file, sometimes while something blocks the import, and expects exactly one version.
func (s *sim) changeVendorFile() {
	data := append(servetest.Solid(s.rand, 24<<10), make([]byte, 1<<20-24<<10)...)
	m, ok := some[mirror](s)
	switch held := s.expiryHeld(); {
	case held && ok: // as after a restore, the mirror must wait
		before := m.served.Swap(&vendorFiles{data, data, vendorDate})
		<-time.After(mirrorInterval + time.Minute)
		m.check(s)
		m.served.Store(before)
		return
	case held:
		return
	case !ok:
		m = s.createMirror(data)
	case s.oneIn(3): // the list changes before the file
		m.served.Store(&vendorFiles{m.served.Load().disk, data, vendorDate})
		m.sync(s, v1.MirrorFailing)
	case s.oneIn(2):
		l := lock{m.owner, m.gallery().id(), "ReadOnly"}
		s.putLock(l)
		m.served.Store(&vendorFiles{data, data, vendorDate})
		<-time.After(mirrorInterval + time.Minute)
		m.await(s, v1.MirrorFailing)
		m.expectBuilds(s)
		s.unlock(l)
	}
	s.startMishap()
	m.served.Store(&vendorFiles{data, data, vendorDate})
	got := m.sync(s, v1.MirrorCurrent)
	v := version{gallery: mirrorGallery, image: "os", name: got.Version}
	v.content = content{owner: m.owner, id: m.gallery().id() + "/images/os/versions/" + v.name, data: data,
		regions: []string{got.Location}}
	m.builds = append(slices.Clone(m.builds), v)
	s.model["mirror"] = m
	m.expectBuilds(s)
	s.read(s.ownPull(v), v.content, got.Location)
	s.write(request{by: pick(s, s.tenants).visiting(m.owner), what: "sync another tenant's mirror", refused: refusals{gallery.ErrForbidden},
		do: func(ctx context.Context, c *session) error {
			_, err := c.SyncMirror(ctx, mirrorGallery, "os")
			return err
		}})
}

// lagVendorFile offers a build that is older than all others and that the mirror has never seen.
func (s *sim) lagVendorFile(m mirror) {
	if s.expiryHeld() {
		return
	}
	m.sync(s, v1.MirrorCurrent) // so that the mirror knows the date of the current build
	data := append(servetest.Solid(s.rand, 24<<10), make([]byte, 1<<20-24<<10)...)
	current := m.served.Swap(&vendorFiles{data, data, vendorDate.Add(-time.Hour)})
	m.sync(s, v1.MirrorFailing)
	m.served.Store(current)
	m.check(s)
}

// repeatVendorFile lets the vendor fall back to an earlier build. Its version may have been revoked or deleted, and the
// mirror may have been created again.
func (s *sim) repeatVendorFile(m mirror) {
	if len(m.builds) == 1 || s.oneIn(3) {
		s.changeVendorFile()
		m = s.model["mirror"].(mirror)
	}
	m.builds = slices.Clone(m.builds)
	v := &m.builds[s.rand.IntN(max(1, len(m.builds)-1))]
	if v.live() && !s.oneIn(3) {
		v.revoked = "defect"
		s.must(m.owner.user, "revoke "+v.String(), func(ctx context.Context, c *session) error {
			_, err := c.RevokeVersion(ctx, v.gallery, v.image, v.name, v.revoked)
			return err
		})
	}
	if v.live() && v.name != m.builds[len(m.builds)-1].name && s.oneIn(2) {
		v.deleted = s.write(request{by: m.owner.user, what: "delete " + v.String(), repeated: gallery.ErrNotFound,
			do: func(ctx context.Context, c *session) error {
				return c.DeleteVersion(ctx, v.gallery, v.image, v.name, client.Precondition{})
			}})
	}
	s.model["mirror"] = m
	if s.oneIn(3) {
		s.write(request{by: m.owner.user, what: "delete the mirror", repeated: gallery.ErrNotFound,
			do: func(ctx context.Context, c *session) error { return c.DeleteMirror(ctx, mirrorGallery, "os") }})
		m.put(s)
	}
	s.note("    the vendor offers %s again", v)
	m.served.Store(&vendorFiles{v.data, v.data, vendorDate})
	m.check(s)
}
