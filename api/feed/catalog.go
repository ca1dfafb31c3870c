// Package feed defines the catalog that the files, OCI and simplestreams protocols of a feed are served from.
package feed

import (
	"context"
	"net/http"
	"strings"
	"time"

	"loggia/api/chunks"
	"loggia/api/fileserver"
	"loggia/gallery"
	"loggia/internal/feedformat"
)

// Path prefixes of the protocols. The next segment is the feed's address (gallery.Feed.Address).
const (
	FilesPath         = "/feeds/files/"
	RegistryPath      = "/v2/"
	SimplestreamsPath = "/feeds/simplestreams/" // for a private feed, the secret follows the address
)

// Latest is the alias of an image's highest version.
const Latest = "latest"

// Catalog opens the feeds of this node's region. Errors are of the type *gallery.Error.
type Catalog interface {
	// Open authenticates a request. password is empty, a Loggia token or the feed's secret; an anonymous feed ignores it.
	// A feed that does not exist and one that the caller may not read give the same error: ErrNotFound with a valid
	// token, and ErrUnauthenticated without one. ErrNoLeader means that the state is older than the gallery's max_stale.
	Open(ctx context.Context, address, password string) (Feed, error)
	// OpenSimplestreams is Open that also accepts the feed's SimplestreamsSecret, which reads no encrypted version.
	OpenSimplestreams(ctx context.Context, address, password string) (Feed, error)
	// Authenticate returns ErrUnauthenticated unless password is a valid token or the secret of some feed.
	Authenticate(ctx context.Context, password string) error
}

// Feed is what one request can read of a feed.
type Feed interface {
	// Images returns the images that have a listed version, sorted by name.
	Images() []Image
	// Image returns an image by its Name or its name in the gallery, or ErrNotFound. It may have no listed version.
	Image(name string) (Image, error)
	// Resolve returns the listed version that a number, "latest" or a channel selects. The error says why there is none.
	// It is ErrNotFound, or ErrRevoked for a revoked version, or ErrUnavailable while digests are pending.
	Resolve(image Image, selector string) (Version, error)
	// Source returns one disk of a version as a file.
	Source(v Version, lun int, format fileserver.Format, hints chunks.Hints) (fileserver.Source, error)
}

// OpenDisk admits a request for one disk of a version. The caller closes the result.
func OpenDisk(w http.ResponseWriter, r *http.Request, server *fileserver.Server, f Feed, v Version, lun int,
	format fileserver.Format) (*fileserver.Download, error) {
	source, err := f.Source(v, lun, format, chunks.HintsOf(r))
	if err != nil {
		return nil, err
	}
	return server.Open(w, r, source)
}

// Image is an image definition in a feed.
type Image struct {
	Name       string // unique in the feed, and valid as a component of an OCI repository name
	Definition *gallery.Image
	Versions   []Version          // in ascending order
	Aliases    map[string]Version // "latest" and the channels; each is in Versions
}

// Version is a listed version: this region can serve it, and its digests are committed.
type Version struct {
	Ref       gallery.VersionRef
	Created   time.Time
	EndOfLife time.Time // zero: none
	Digests   *gallery.FeedDigests
}

// Number returns the version number, such as 1.0.0.
func (v Version) Number() string { return v.Ref.Version.String() }

// Identity returns the properties that the version's OCI and Incus documents are made from.
func (v Version) Identity() feedformat.Identity {
	return feedformat.Identity{
		Image:        string(v.Ref.Image),
		Version:      v.Number(),
		Architecture: v.Digests.Architecture,
		Created:      v.Digests.Created,
	}
}

func (v Version) OSDigests() feedformat.Digests {
	os := v.Digests.OS()
	return feedformat.Digests{
		Size:   os.Size,
		SHA256: os.SHA256,
		SHA512: os.SHA512,
		Layer:  v.Digests.Layer,
		Incus:  v.Digests.Fingerprint,
	}
}

// Password returns the Basic password or the bearer token of a request. The user name is ignored.
func Password(r *http.Request) string {
	if _, password, ok := r.BasicAuth(); ok {
		return password
	}
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	return ""
}
