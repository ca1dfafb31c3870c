// Package chunks serves the /v1 routes that upload and download disks as chunks and frames.
package chunks

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"

	"loggia/api/audit"
	"loggia/api/respond"
	"loggia/api/sample"
	"loggia/api/storedsize"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/failure"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/publish"
	"loggia/transfer/wire"
)

// New returns a handler that serves up to the given number of responses with image data at once.
func New(u Uploads, d Disks, responses int, log *slog.Logger) *Handler {
	return &Handler{u: u, d: d, log: log, frameQueue: newReadQueue(responses), presignQueue: newReadQueue(responses)}
}

// Handler serves the /v1 routes that upload and download disk content.
type Handler struct {
	u   Uploads
	d   Disks
	log *slog.Logger

	frameQueue, presignQueue *readQueue
}

// ReadFrames serves POST .../{v}/disks/{lun}/frames.
func (h *Handler) ReadFrames(w http.ResponseWriter, r *http.Request) {
	h.admit(h.frameQueue, h.frames, w, r)
}

// PresignFrames serves POST .../{v}/disks/{lun}/links.
func (h *Handler) PresignFrames(w http.ResponseWriter, r *http.Request) {
	h.admit(h.presignQueue, h.presign, w, r)
}

func (h *Handler) reply(w http.ResponseWriter, r *http.Request, u v1.Upload, err error) {
	if err != nil {
		respond.Error(h.log, w, r, err)
		return
	}
	respond.JSON(w, http.StatusOK, u)
}

// CreateUpload serves POST /v1/uploads.
func (h *Handler) CreateUpload(w http.ResponseWriter, r *http.Request) {
	in := v1.UploadRequest{Sample: r.Header.Get(sample.Header)}
	err := respond.Decode(w, r, &in)
	var u v1.Upload
	if err == nil {
		u, err = h.u.Open(r.Context(), in)
	}
	h.reply(w, r, u, err)
}

// ResumeUpload serves POST /v1/uploads/{id}/open.
func (h *Handler) ResumeUpload(w http.ResponseWriter, r *http.Request) {
	in := v1.UploadRequest{Sample: r.Header.Get(sample.Header)}
	in.StoredSize, _ = strconv.ParseInt(r.Header.Get(storedsize.Header), 10, 60) // a malformed size is unknown
	err := respond.Decode(w, r, &in)
	if err == nil && in.ID != r.PathValue("id") {
		err = &gallery.Error{Kind: gallery.ErrInvalid, Field: "id", Message: "must match the id in the path"}
	}
	var u v1.Upload
	if err == nil {
		u, err = h.u.Take(r.Context(), in)
	}
	h.reply(w, r, u, err)
}

// GetUpload serves GET /v1/uploads/{id}.
func (h *Handler) GetUpload(w http.ResponseWriter, r *http.Request) {
	u, err := h.u.Get(r.PathValue("id"))
	h.reply(w, r, u, err)
}

// CommitUpload serves POST /v1/uploads/{id}/commit.
func (h *Handler) CommitUpload(w http.ResponseWriter, r *http.Request) {
	var in v1.UploadCommit
	err := respond.Decode(w, r, &in)
	var u v1.Upload
	if err == nil {
		u, err = h.u.Commit(r.Context(), r.PathValue("id"), in)
	}
	h.reply(w, r, u, err)
}

// AbandonUpload serves DELETE /v1/uploads/{id}.
func (h *Handler) AbandonUpload(w http.ResponseWriter, r *http.Request) {
	if err := h.u.Abandon(r.Context(), r.PathValue("id")); err != nil {
		respond.Error(h.log, w, r, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// maxWorker is the highest worker number that a client may use.
const maxWorker = 1<<16 - 1

// workerOf reads the optional number of the client's worker that produced a batch.
func workerOf(r *http.Request) (int, error) {
	s := r.URL.Query().Get("worker")
	if s == "" {
		return 0, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 || n > maxWorker {
		return 0, &gallery.Error{Kind: gallery.ErrInvalid, Field: "worker", Message: fmt.Sprintf("must be 0 to %d", maxWorker)}
	}
	return n, nil
}

// SendBatch serves POST /v1/uploads/{id}/batches.
func (h *Handler) SendBatch(w http.ResponseWriter, r *http.Request) {
	w, r = respond.Watch(w, r, respond.OwnerOf(r.Context()))
	worker, err := workerOf(r)
	if err != nil {
		respond.Error(h.log, w, r, err)
		return
	}
	if err := h.u.Batch(r.Context(), r.PathValue("id"), worker, respond.Body(w, r, publish.MaxBatch)); err != nil {
		respond.Error(h.log, w, r, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// idsPerRecord is how many chunk ids go into one record.
const idsPerRecord = 4096

// ListKnownChunks serves GET /v1/uploads/{id}/known.
func (h *Handler) ListKnownChunks(w http.ResponseWriter, r *http.Request) {
	h.stream(w, r, func(out *wire.Writer) error {
		ids := make([]chunk.ID, 0, idsPerRecord)
		err := h.u.Known(r.Context(), r.PathValue("id"), func(id chunk.ID) error {
			ids = append(ids, id)
			if len(ids) < idsPerRecord {
				return nil
			}
			err := out.Chunks(ids)
			ids = ids[:0]
			return err
		})
		return errors.Join(err, out.Chunks(ids))
	})
}

// ListUploadedSpans serves GET /v1/uploads/{id}/spans.
func (h *Handler) ListUploadedSpans(w http.ResponseWriter, r *http.Request) {
	h.stream(w, r, func(out *wire.Writer) error {
		return h.u.Spans(r.Context(), r.PathValue("id"), func(s manifest.SpanRef) error {
			return out.Spans([]manifest.SpanRef{s})
		})
	})
}

// stream responds with the wire records that fill writes. If fill fails before the first record is sent, the client
// gets an HTTP error response. A later failure ends the stream with an error record.
func (h *Handler) stream(w http.ResponseWriter, r *http.Request, fill func(*wire.Writer) error) {
	late := &lateWriter{w: w, out: respond.Download(r.Context(), w, h.frameQueue.slots.Held())}
	out := wire.NewWriter(late)
	err := fill(out)
	if err == nil {
		err = out.End()
	}
	switch {
	case err == nil || r.Context().Err() != nil:
	case !late.begun:
		respond.Error(h.log, w, r, err)
	default:
		kind := gallery.KindOf(err)
		h.log.Warn("stream interrupted", "path", r.URL.Path, "error", err)
		_ = out.Error(string(kind), failure.Cause(err))
	}
}

// lateWriter delays the response header until the first byte is written.
type lateWriter struct {
	w     http.ResponseWriter
	out   io.Writer
	begun bool
}

func (l *lateWriter) Write(b []byte) (int, error) {
	if !l.begun {
		l.begun = true
		l.w.Header().Set("Content-Type", wire.ContentType)
	}
	return l.out.Write(b)
}

// version parses the request's path to find out which disk of which version it names.
func version(r *http.Request) (Version, error) {
	v := Version{Gallery: r.PathValue("g"), Image: r.PathValue("i"), Number: r.PathValue("v"), LUN: gallery.LUNOS, Hints: HintsOf(r)}
	if s := r.PathValue("lun"); s != "os" {
		n, err := strconv.Atoi(s)
		if err != nil || n < 0 || n > gallery.MaxLUN {
			return v, &gallery.Error{Kind: gallery.ErrInvalid, Field: "lun", Message: fmt.Sprintf("must be os or 0 to %d", gallery.MaxLUN)}
		}
		v.LUN = n
	}
	return v, nil
}

// GetManifest serves GET .../{v}/disks/{lun}/tree.
func (h *Handler) GetManifest(w http.ResponseWriter, r *http.Request) {
	v, err := version(r)
	var part TreePart
	if err == nil {
		part, err = parseTreePart(r.URL.Query())
	}
	if err != nil {
		respond.Error(h.log, w, r, err)
		return
	}
	if r.Header.Get(v1.UncountedHeader) != "1" {
		audit.Content(r.Context())
	}
	h.stream(w, r, func(out *wire.Writer) error { return h.d.Tree(r.Context(), v, part, out) })
}

// readRequest parses a request for frames or presigned URLs. The path names the disk, and the body lists the chunks.
func readRequest(w http.ResponseWriter, r *http.Request) (Version, []Ask, error) {
	audit.Content(r.Context())
	v, err := version(r)
	if err != nil {
		return v, nil, err
	}
	asks, err := readAsks(respond.Body(w, r, maxAsks))
	if err != nil {
		err = &gallery.Error{Kind: gallery.ErrInvalid, Field: "body", Message: "list of requested chunks", Err: err}
	}
	return v, asks, err
}

// presign responds with presigned URLs. They are secrets, so they must not be logged or cached.
func (h *Handler) presign(w http.ResponseWriter, r *http.Request) {
	v, asks, err := readRequest(w, r)
	var l v1.Links
	if err == nil {
		l, err = h.d.Presign(r.Context(), v, asks)
	}
	if err != nil {
		respond.Error(h.log, w, r, err)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	respond.JSON(w, http.StatusOK, l)
}

func (h *Handler) frames(w http.ResponseWriter, r *http.Request) {
	v, asks, err := readRequest(w, r)
	if err != nil {
		respond.Error(h.log, w, r, err)
		return
	}
	if len(asks) == 0 { // see client.Disk.MarkUsed
		audit.Serving(r.Context())
	}
	if header := r.Header.Get(v1.SeedHeader); header != "" {
		seed, err := digest.Parse(header)
		if err != nil {
			respond.Error(h.log, w, r, &gallery.Error{
				Kind:    gallery.ErrInvalid,
				Field:   v1.SeedHeader,
				Message: "must be 64 hexadecimal digits in lower case",
			})
			return
		}
		v.Seed = &seed
	}
	unchecked := r.Header.Get(v1.UncheckedHeader) == "1"
	h.stream(w, r, func(out *wire.Writer) error { return h.d.Frames(r.Context(), v, asks, unchecked, out) })
}

// maxAsks limits a request for frames, in bytes. That is enough for 65,536 chunks.
const maxAsks = 3 << 20

// readAsks reads a sequence of spans, each followed by its wanted chunks.
func readAsks(body io.Reader) ([]Ask, error) {
	in := wire.NewReader(body, nil)
	var asks []Ask
	for {
		rec, err := in.Next()
		if errors.Is(err, io.EOF) {
			return asks, nil
		}
		if err != nil {
			return nil, err
		}
		switch {
		case rec.Kind == wire.KindSpans:
			for _, s := range rec.Spans {
				asks = append(asks, Ask{Span: s.Span})
			}
		case rec.Kind == wire.KindChunks && len(asks) > 0:
			last := &asks[len(asks)-1]
			last.IDs = append(last.IDs, rec.IDs...)
		default:
			return nil, fmt.Errorf("unexpected %s record; expected a span or its chunks", rec.Kind)
		}
	}
}
