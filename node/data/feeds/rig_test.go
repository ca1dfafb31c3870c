package feeds_test

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/chunks"
	"loggia/api/feed"
	feedfiles "loggia/api/feed/files"
	"loggia/api/fileserver"
	"loggia/api/resource"
	"loggia/cluster/pki"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/internal/digest"
	"loggia/node/data/feeds"
	"loggia/testing/harness/memservice"
)

// rig serves the files protocol from a real state, with made-up disks.
type rig struct {
	*memservice.Cluster
	t       *testing.T
	image   gallery.Image
	options feeds.Options
	server  *fileserver.Server
	age     time.Duration
	readErr error
	events  []gallery.Event
	log     bytes.Buffer
	// beforeRead runs before each read of a disk.
	beforeRead func()
}

func newRig(t *testing.T) *rig { return newRigWithin(t, budget.UsualNode()) }

func newRigWithin(t *testing.T, limits budget.Node) *rig {
	r := &rig{Cluster: memservice.New(t), t: t, beforeRead: func() {}}
	r.image = r.AddImage()
	r.options = feeds.Options{Region: "north", State: r.Machine, Reads: reads{r},
		ClusterSecret: make([]byte, pki.SecretSize), Access: r.Rights.Access, Disks: r}
	r.server = fileserver.NewServer(limits, slog.New(slog.DiscardHandler))
	return r
}

const diskSize = 9 << 20 // several reads

type hookedReader struct {
	r     *rig
	bytes *strings.Reader
}

func (h hookedReader) ReadAt(p []byte, offset int64) (int, error) {
	h.r.beforeRead()
	return h.bytes.ReadAt(p, offset)
}

// Source returns a disk that starts with its version number. The one at LUN 9 is an ISO.
func (r *rig) Source(_ context.Context, row *gallery.ImageVersion, lun int, format fileserver.Format, _ chunks.Hints) (fileserver.Source, error) {
	content := row.Ref.Version.String()
	if lun != gallery.LUNOS {
		content += " data"
	}
	if format == fileserver.Raw {
		content += " raw"
	}
	if lun == 9 {
		content += strings.Repeat(" ", 32<<10-len(content)) + "\x01CD001"
	}
	content += strings.Repeat(" ", diskSize-len(content))
	return fileserver.Source{Type: "versions", ID: row.Scope(), Open: func(context.Context) (fileserver.File, error) {
		return fileserver.File{ReaderAt: hookedReader{r, strings.NewReader(content)}, Size: diskSize, Disk: row.Disks[0].Disk,
			ETag: strings.ReplaceAll(content[:16], " ", ""), Modified: row.Created}, nil
	}}, r.readErr
}

func (r *rig) addImage(name gallery.ImageName) gallery.Image {
	image := r.image
	image.Ref.Image, image.Identifier.SKU = name, digest.Of([]byte(name)).String()[:8]
	return *r.Apply(&command.ImagePut{Image: image}).(*gallery.Image)
}

// publish adds a version in north, without digests.
func (r *rig) publish(image gallery.Image, major int, dataLUNs ...int) *gallery.ImageVersion {
	number, err := gallery.ParseVersion(string(rune('0'+major)) + ".0.0")
	r.Must(nil, err)
	row := gallery.ImageVersion{Ref: gallery.VersionRef{ImageRef: image.Ref, Version: number}, Location: "north",
		ResourceGroup: image.ResourceGroup}
	for _, lun := range append([]int{gallery.LUNOS}, dataLUNs...) {
		row.Disks = append(row.Disks, gallery.VersionDisk{LUN: lun, Disk: r.UploadDisk("north")})
	}
	return r.Apply(&command.VersionPut{Version: row}).(*gallery.ImageVersion)
}

func sumOf(disk gallery.VersionDisk) digest.Digest { return digest.Of([]byte(disk.Disk)) }

func (r *rig) commitDigests(v *gallery.ImageVersion) *gallery.ImageVersion {
	row := gallery.FeedDigests{Version: v.Ref, Layer: sumOf(v.Disks[0]), Fingerprint: sumOf(v.Disks[0]),
		Architecture: gallery.ArchX64, Created: v.Created.Unix()}
	for _, disk := range v.Disks {
		row.Files = append(row.Files, gallery.FileDigests{LUN: disk.LUN, Disk: disk.Disk, Size: diskSize, SHA256: sumOf(disk),
			SHA512: [64]byte{0xab}})
	}
	r.Apply(&command.FeedDigests{Digests: row})
	return v
}

func (r *rig) createFeed(name string, anonymous bool, images ...gallery.ImageName) resource.Feed {
	r.t.Helper()
	created, err := r.Feeds.CreateFeed(r.Operator, gallery.Feed{Name: name, Gallery: r.image.Ref.GalleryRef, Images: images}, anonymous)
	r.Must(nil, err)
	return created
}

// token returns an access token of a new principal with one role.
func (r *rig) token(tenant, role, scope string) string {
	r.t.Helper()
	p, _ := authn.From(r.As(tenant, role, scope))
	_, text, err := r.Identity.CreateToken(r.Operator, "test", string(p.ID), "")
	r.Must(nil, err)
	return text
}

func (r *rig) get(path, password string) *httptest.ResponseRecorder {
	request := httptest.NewRequest(http.MethodGet, feed.FilesPath+path, nil)
	if password != "" {
		request.SetBasicAuth("anyone", password)
	}
	return r.send(request)
}

func (r *rig) send(request *http.Request) (response *httptest.ResponseRecorder) {
	response = httptest.NewRecorder()
	defer func() {
		if p := recover(); p != nil && p != http.ErrAbortHandler {
			panic(p)
		}
	}()
	handler := feedfiles.Handler(feeds.New(r.options), r.server, slog.New(slog.NewTextHandler(&r.log, nil)))
	record := func(e gallery.Event) { r.events = append(r.events, e) }
	audit.Handler(handler, record, func(audit.Use) {}, func(*http.Request) bool { return false }).ServeHTTP(response, request)
	return response
}

// want expects a status, and a body or location that contains text.
func (r *rig) want(path, password string, status int, text string) {
	r.t.Helper()
	got := r.get(path, password)
	if all := got.Header().Get("Location") + got.Body.String(); got.Code != status || !strings.Contains(all, text) {
		r.t.Errorf("GET %s: %d %.300q, want %d %q", path, got.Code, all, status, text)
	}
}

// reads reports the rig's age.
type reads struct{ *rig }

func (reads) CaughtUp() bool { return true }

func (r reads) Barrier(context.Context, string) (time.Duration, bool, error) {
	return r.age, r.age > 0, nil
}
