package chunks

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/wire"
)

// Uploads is what the upload routes need from the node.
type Uploads interface {
	Open(ctx context.Context, r v1.UploadRequest) (v1.Upload, error)
	Get(id string) (v1.Upload, error)
	Take(ctx context.Context, r v1.UploadRequest) (v1.Upload, error)
	Known(ctx context.Context, id string, fn func(chunk.ID) error) error
	Spans(ctx context.Context, id string, fn func(manifest.SpanRef) error) error
	Batch(ctx context.Context, id string, worker int, body io.Reader) error
	Commit(ctx context.Context, id string, c v1.UploadCommit) (v1.Upload, error)
	Abandon(ctx context.Context, id string) error
}

// Ask lists the chunks that a client wants from one span.
type Ask struct {
	Span int64
	IDs  []chunk.ID
}

// Version names a disk of a version; LUN is -1 for the OS disk.
type Version struct {
	Gallery, Image, Number string
	LUN                    int
	Hints                  Hints
	Seed                   *chunk.ID // see v1.SeedHeader; nil: the client accepts no deltas
}

// Disks is what the download routes need from the node.
type Disks interface {
	// Tree writes nodes of the disk's manifest.
	Tree(ctx context.Context, d Version, part TreePart, w *wire.Writer) error
	// Frames writes frames that hold the requested chunks. It refuses a chunk that is not in its span. With unchecked
	// it skips verification; see v1.UncheckedHeader.
	Frames(ctx context.Context, d Version, asks []Ask, unchecked bool, w *wire.Writer) error
	// Presign returns presigned URLs for those of the chunks that the caller may read directly from the region's store.
	Presign(ctx context.Context, d Version, asks []Ask) (v1.Links, error)
}

// Hints are a client's preferences for the choice of replica. See v1.ZoneHeader.
type Hints struct {
	Zone        string
	AvoidStores []string
	Trial       bool
	Window      int // see v1.WindowHeader; 0 if absent
}

// HintsOf reads the hint headers of a request.
func HintsOf(r *http.Request) Hints {
	window, _ := strconv.Atoi(r.Header.Get(v1.WindowHeader)) // a malformed hint is no hint
	return Hints{
		Zone:        r.Header.Get(v1.ZoneHeader),
		Trial:       r.Header.Get(v1.TrialHeader) == "1",
		Window:      window,
		AvoidStores: strings.SplitN(r.Header.Get(v1.AvoidStoresHeader), ",", gallery.MaxReplicas),
	}
}
