package files

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"loggia/api/data"
	"loggia/api/respond"
	"loggia/gallery"
)

const (
	maxDownloads = 256 // at once; more wait in order
	queueTimeout = 30 * time.Second
	// Downloads divide bufferBudget among themselves, within these bounds. Larger reads need fewer store requests.
	bufferBudget = 32 << 20
	minBuffer    = 256 << 10
	maxBuffer    = 4 << 20
)

var fileName = regexp.MustCompile(`^([\w.-]+\.(raw|qcow2|vhd))(\.sha256)?$`)

// ParseDisk converts "os" or a number to a LUN.
func ParseDisk(name string) (int, error) {
	if name == "os" {
		return gallery.LUNOS, nil
	}
	lun, err := strconv.Atoi(name)
	if err != nil || lun < 0 || lun > gallery.MaxLUN {
		return 0, &gallery.Error{Kind: gallery.ErrInvalid, Field: "disk",
			Message: fmt.Sprintf("%.40q must be os or a LUN from 0 to %d", name, gallery.MaxLUN)}
	}
	return lun, nil
}

func (h *Handler) content(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	parts := fileName.FindStringSubmatch(r.PathValue("file"))
	if parts == nil || len(parts[0]) > 255 {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "file", Message: fmt.Sprintf(
			"%.80q must be a name such as disk.raw, disk.qcow2 or disk.vhd, optionally followed by .sha256", r.PathValue("file"))}
	}
	name, format, wantsChecksum := parts[1], parts[2], parts[3] != ""
	lun, err := ParseDisk(r.PathValue("lun"))
	if err != nil {
		return err
	}
	select {
	case h.downloads <- struct{}{}:
		defer func() { <-h.downloads }()
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(queueTimeout):
		w.Header().Set("Retry-After", "5")
		return &gallery.Error{Kind: gallery.ErrLimit, Message: "the node is serving too many downloads; retry shortly"}
	}
	disk := data.Version{Gallery: r.PathValue("g"), Image: r.PathValue("i"), Number: r.PathValue("v"), LUN: lun,
		Hints: data.HintsOf(r)}
	f, err := h.o.Open(ctx, disk, format)
	if err != nil {
		return err
	}
	defer f.Close()
	check := func() error { return cmp.Or(ctx.Err(), h.stillAllowed(ctx), f.Check()) }
	if err := check(); err != nil { // Open has brought the state up to date
		return err
	}
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "private, no-cache")
	if wantsChecksum {
		sum, err := h.checksum(ctx, f, check)
		if err == nil {
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			fmt.Fprintf(w, "%s  %s\n", sum, name)
		}
		return err
	}
	h.serve(w, r, f, name, check)
	return nil
}

func (h *Handler) serve(w http.ResponseWriter, r *http.Request, f File, name string, check func() error) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", `attachment; filename="`+name+`"`)
	w.Header().Set("ETag", `"`+f.ETag+`"`)
	if strings.Contains(r.Header.Get("Range"), ",") { // each part would cost a store request; RFC 9110 allows ignoring them
		r.Header.Del("Range")
	}
	out := &bodyWriter{ResponseWriter: w, check: check, bufferSize: h.bufferSize}
	// No modification time: "latest" can go back to an older version.
	http.ServeContent(out, r, "", time.Time{}, io.NewSectionReader(f, 0, f.Size))
	if out.readErr != nil {
		if r.Context().Err() == nil {
			h.log.Warn("download aborted", "path", r.URL.Path, "error", out.readErr)
		}
		panic(http.ErrAbortHandler) // the status is already sent, so the client learns from the short body
	}
}

func (h *Handler) bufferSize() int64 {
	size := int64(maxBuffer)
	for size > minBuffer && size*int64(len(h.downloads)) > bufferBudget {
		size /= 2
	}
	return size
}

// bodyWriter makes http.ServeContent copy in large reads, with a check before each.
type bodyWriter struct {
	http.ResponseWriter
	check      func() error
	bufferSize func() int64
	readErr    error
}

// ReadFrom implements io.ReaderFrom.
func (w *bodyWriter) ReadFrom(body io.Reader) (sent int64, err error) {
	length, err := strconv.ParseInt(w.Header().Get("Content-Length"), 10, 64)
	out := respond.Stream(w.ResponseWriter)
	var buffer []byte
	for sent < length && err == nil {
		if size := min(w.bufferSize(), length-sent); size != int64(len(buffer)) {
			buffer = make([]byte, size)
		}
		if w.readErr = w.check(); w.readErr == nil {
			_, w.readErr = io.ReadFull(body, buffer)
		}
		err = w.readErr
		for rest := buffer; len(rest) > 0 && err == nil; { // each write has its own deadline
			var n int
			n, err = out.Write(rest[:min(len(rest), minBuffer)])
			rest, sent = rest[n:], sent+int64(n)
		}
	}
	return sent, err
}
