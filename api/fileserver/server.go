package fileserver

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/chunks"
	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/budget"
	"loggia/internal/failure"
	"loggia/internal/tally"
	"loggia/transfer/buffer"
	"loggia/transfer/codec"
)

// SlotLimits returns the admission rules for the given number of open downloads.
func SlotLimits(capacity int) admission.Options {
	return admission.Options{
		Capacity:     int64(max(1, capacity)),
		Headroom:     true,
		MaxQueued:    1024,
		MaxWait:      30 * time.Second,
		StallTimeout: admission.StallTimeout,
	}
}

// anonymousShare is the part of the download slots that requests without credentials can hold together, in percent.
const anonymousShare = 75

// Format is the format in which a disk is served.
type Format string

// The formats of feeds.
const (
	Raw   Format = "raw"
	QCOW2 Format = "qcow2"
)

// Versions presents the disks of resolved versions as files.
type Versions interface {
	// Source returns the Source for one disk of a version. It checks no permissions, and the caller must set Source.Check.
	Source(ctx context.Context, version *gallery.ImageVersion, lun int, format Format, hints chunks.Hints) (Source, error)
}

// Source is a resolved disk that the caller may read. It holds no resources until Server.Open has admitted the request,
// so a download that waits for a slot costs no store request and no memory.
type Source struct {
	Type, ID, Note string           // for the activity log: the ARM resource, and how it was reached
	Caller         *authn.Principal // if the protocol has its own authentication
	Tenant         gallery.TenantID // is charged for the download if the caller is not a principal
	Anonymous      bool             // the request needs no credentials at all
	Gzip           bool             // offers gzip to clients that do not accept zstd
	Check          func() error     // fails once access has ended
	// Open returns a file that is usable until ctx ends.
	Open func(ctx context.Context) (File, error)
}

// File is an open disk in one format.
type File struct {
	io.ReaderAt
	Name     string
	Size     int64
	Disk     gallery.DiskID
	ETag     string    // without quotes; equal tags mean equal bytes
	Modified time.Time // zero if the URL may later serve older content
	// Extents calls add, in order, for the parts of a range that may hold data. It is nil for qcow2.
	Extents func(offset, length int64, add func(offset, length int64) error) error
	// ReadFrames reads the same bytes as ReadAt, partly compressed. If it is nil, responses are never compressed.
	ReadFrames FrameReader
	// ShareDistance is how many bytes apart downloads can be and still share the work of reading. 0 means that they cannot.
	ShareDistance int64
}

// Server sends disks as files, for every protocol of a node.
type Server struct {
	log                           *slog.Logger
	downloads, anonymous, hashing *admission.Limiter
	checksums                     *lru.Cache[checksumKey, *checksum]
	encoder                       *codec.Encoder
	encoding                      chan []byte // the scratch space of each idle encoder
	convoys                       convoys
	limits                        budget.Node
	blocks                        *buffer.Pool
	open                          tally.Counts // downloads by tenant
}

// NewServer returns a server that stays within a node's limits.
func NewServer(limits budget.Node, log *slog.Logger) *Server {
	checksums, _ := lru.New[checksumKey, *checksum](maxChecksums) // fails only for a size below 1
	encoder, _ := codec.NewEncoder(limits.FileEncoders, maxFrame) // fails only for sizes out of range
	s := &Server{
		log:       log,
		limits:    limits,
		checksums: checksums,
		encoder:   encoder,
		encoding:  make(chan []byte, limits.FileEncoders),
		blocks:    buffer.NewSpare(0).NewClientPool(limits.FileBlocks),
		downloads: admission.New(SlotLimits(limits.Downloads)),
		anonymous: admission.New(SlotLimits(limits.Downloads * anonymousShare / 100)),
		hashing:   admission.New(admission.Options{Capacity: maxHashing}),
		convoys:   convoys{offsets: map[convoyKey]map[*bodyWriter]int64{}},
	}
	for range limits.FileEncoders {
		s.encoding <- nil
	}
	return s
}

// Download is an admitted request for a file. The handler may rename the File or replace it by a view of it.
type Download struct {
	File
	Writer  http.ResponseWriter
	request *http.Request
	server  *Server
	source  Source
	owner   admission.Owner
	slots   []*admission.Slot
	opened  bool
}

// Open waits for a download slot, checks the caller's access again, opens the file and records the download in the
// activity log. The caller must close the result. If Open fails, the caller writes the error in the format of its
// protocol. An overloaded node gives a gallery.ErrLimit.
func (s *Server) Open(w http.ResponseWriter, r *http.Request, source Source) (*Download, error) {
	ctx := r.Context()
	if source.Note != "" {
		ctx = audit.WithNote(ctx, source.Note)
	}
	if source.Caller != nil {
		ctx = authn.With(ctx, *source.Caller)
	}

	owner := respond.OwnerOf(ctx)
	limiters := []*admission.Limiter{s.downloads}
	// Anyone can send anonymous requests, so they are charged to a separate owner and cannot use up the tenant's share.
	if source.Anonymous {
		owner = admission.Owner{Tenant: "anonymous " + string(source.Tenant), User: source.ID}
		limiters = []*admission.Limiter{s.anonymous, s.downloads}
	} else if _, ok := authn.From(ctx); !ok {
		owner = admission.Owner{Tenant: string(source.Tenant), User: source.ID}
	}

	d := &Download{server: s, source: source, owner: owner}
	d.Writer, d.request = respond.Watch(w, r.WithContext(ctx), owner)
	ctx = d.request.Context()
	defer func() {
		if !d.opened {
			d.Close()
		}
	}()

	for _, limiter := range limiters {
		slot, err := limiter.Acquire(ctx, admission.RequestFor(ctx, 1))
		if errors.Is(err, admission.ErrBusy) {
			w.Header().Set("Retry-After", "5")
			return nil, &gallery.Error{Kind: gallery.ErrLimit, Message: "the node is serving too many downloads; retry shortly"}
		} else if err != nil {
			return nil, err
		}
		d.slots = append(d.slots, slot)
	}

	if err := d.check(); err != nil {
		return nil, err
	}
	file, err := source.Open(ctx)
	if err != nil {
		return nil, err
	}

	audit.Download(ctx, source.Type, source.ID)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "private, no-cache")
	d.File = file
	d.opened = true
	s.open.Add(owner.Tenant, 1)
	return d, nil
}

// Close releases the download's slots.
func (d *Download) Close() {
	if d.opened {
		d.opened = false
		d.server.open.Add(d.owner.Tenant, -1)
	}
	for _, slot := range d.slots {
		slot.Release()
	}
}

func (d *Download) check() error { return cmp.Or(d.request.Context().Err(), d.source.Check()) }

// Send responds with the file or the requested range. If the first read fails, it returns the error and has written
// nothing. If a later one fails, it aborts the connection.
func (d *Download) Send() error {
	header := d.Writer.Header()
	r := d.request
	audit.Content(r.Context())
	header.Set("Content-Type", "application/octet-stream")
	header.Set("Content-Disposition", `attachment; filename="`+d.Name+`"`)
	header.Set("ETag", `"`+d.ETag+`"`)
	if strings.Contains(r.Header.Get("Range"), ",") { // each part would cost a store request; RFC 9110 allows ignoring them
		r.Header.Del("Range")
	}
	if d.ReadFrames != nil {
		header.Add("Vary", "Accept-Encoding, User-Agent")
	}

	out := &bodyWriter{ResponseWriter: d.Writer, download: d, encoding: d.encoding(), file: io.NewSectionReader(d, 0, d.Size)}
	http.ServeContent(out, r, "", d.Modified, out.file)
	if out.readErr != nil && out.held != 0 {
		for _, name := range fileHeaders {
			header.Del(name)
		}
		return asReadFailure(out.readErr)
	}

	out.sendHeader()
	if out.readErr != nil {
		if r.Context().Err() == nil { // the path is not logged, because it can be a secret
			d.server.log.Warn("download aborted", "name", d.Name, "disk", d.Disk, "error", out.readErr)
		}
		panic(http.ErrAbortHandler) // the status is already sent, so the client learns from the short body
	}
	return nil
}

// fileHeaders describe the file, and do not belong on an error response.
var fileHeaders = []string{"Accept-Ranges", "Content-Disposition", "Content-Encoding", "Content-Length", "Content-Range", "ETag",
	"Last-Modified"}

// asReadFailure returns the error to report for a file that cannot be read. Internal and verification errors become
// gallery.ErrUnavailable. Others, such as the loss of access, are returned unchanged.
func asReadFailure(err error) error {
	if kind := gallery.KindOf(err); kind != gallery.ErrInternal && kind != gallery.ErrVerification {
		return err
	}
	return &gallery.Error{Kind: gallery.ErrUnavailable, Message: "the disk cannot be read", Err: failure.Brief(err)}
}
