package sas

import (
	"bufio"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"encoding/xml"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"loggia/api/fileserver"
	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/hostfs"
	"loggia/internal/steady"
)

const (
	maxPageWrite = 4 << 20 // bytes of one Put Page, as in Azure
	// bufferedWrites bounds the request bodies in memory. Forwarded writes have their own budget, so that two nodes
	// that forward to each other cannot deadlock.
	bufferedWrites = 4
)

// spoolLimits bound the request bodies in temporary files. The wait is short because the body is still unread; clients
// retry.
var spoolLimits = admission.Options{
	Capacity:     128,
	Headroom:     true,
	MaxQueued:    128,
	MaxWait:      time.Second,
	StallTimeout: admission.StallTimeout,
}

// Route says who serves a SAS URL of a managed disk. If it is empty, this node serves a download.
type Route struct {
	Tenant gallery.TenantID // owns the disk
	Nodes  []gallery.NodeID // other nodes to try, in order
	Upload *Upload
}

// Upload is an active upload on this node.
type Upload struct {
	Size     int64
	ETag     string
	Modified time.Time
	// Write and Clear return once the change is durable.
	Write   func(offset int64, pages []byte) error
	Clear   func(offset, length int64) error
	Extents Extents
}

// Uploads locates the uploads of managed disks. *pages.Store implements it.
type Uploads interface {
	// Route fails with gallery.ErrNotFound if the access has expired or was revoked.
	Route(context.Context, gallery.SnapshotRef, gallery.AccessID) (Route, error)
}

// Peers sends a client's request to another node. *peer.Client implements it.
type Peers interface {
	Forward(r *http.Request, to gallery.NodeID, body []byte) (*http.Response, error)
}

// PageBlobs serves managed disks with the part of Azure's Blob API that uploads need.
type PageBlobs struct {
	Signer  *Signer
	Uploads Uploads
	Peers   Peers
	TempDir string
	Clock   steady.Source
	Log     *slog.Logger

	spooled, bodiless *admission.Limiter
}

// bodilessRequests limits the concurrent requests that carry no pages.
const bodilessRequests = 256

// Handler serves uploads and forwards requests for other nodes. It leaves the rest to downloads.
func (b PageBlobs) Handler(downloads http.Handler) http.Handler {
	b.spooled, b.bodiless = admission.New(spoolLimits), admission.New(fileserver.SlotLimits(bodilessRequests))
	buffers := admission.Options{Capacity: bufferedWrites}
	local := admission.New(buffers)
	forwarded := admission.New(buffers)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ref, access, err := b.Signer.Read(strings.TrimPrefix(r.URL.Path, Path), b.Clock.Now())
		var route Route
		if err == nil && ref.Kind == gallery.ManagedDisk {
			route, err = b.Uploads.Route(r.Context(), ref, access)
		}
		if route.Upload != nil || len(route.Nodes) > 0 {
			w, r = respond.Watch(w, r, admission.Owner{Tenant: string(route.Tenant), User: ref.Scope()})
		}
		switch {
		case err != nil:
		case route.Upload != nil:
			err = b.withBody(w, r, local, func(body []byte) error { return route.Upload.serve(w, r, body) })
		case len(route.Nodes) > 0:
			err = b.withBody(w, r, forwarded, func(body []byte) error { return b.forward(w, r, route.Nodes, body) })
		default:
			downloads.ServeHTTP(w, r)
		}
		if err != nil && r.Context().Err() == nil {
			writeBlobError(w, err, b.Log)
		}
	})
}

// withBody reads the whole body of a PUT first, so that an interrupted request changes nothing.
// The body goes to a file before the request waits for memory: an unread body would use up the HTTP/2 flow control
// window that the running requests need, and a slow client would hold up the others.
func (b PageBlobs) withBody(w http.ResponseWriter, r *http.Request, budget *admission.Limiter, use func([]byte) error) error {
	request := admission.RequestFor(r.Context(), 1)
	switch {
	case r.Method != http.MethodPut || r.ContentLength == 0:
		slot, err := b.bodiless.Acquire(r.Context(), request)
		if err != nil {
			return err
		}
		defer slot.Release()
		return use(nil)
	case r.ContentLength < 0:
		return blobErrorf(http.StatusLengthRequired, "MissingContentLengthHeader", "Content-Length is required")
	case r.ContentLength > maxPageWrite:
		return blobErrorf(http.StatusRequestEntityTooLarge, "RequestBodyTooLarge",
			"the body has %d bytes; upload a page blob in requests of at most 4 MiB", r.ContentLength)
	}

	slot, err := b.spooled.Acquire(r.Context(), request)
	if err != nil {
		return err
	}
	defer slot.Release()

	spool, err := hostfs.CreateUnlinked(b.TempDir, "pages-")
	if err != nil {
		return err
	}
	defer spool.Close()
	if _, err := io.Copy(spool, respond.Body(w, r, maxPageWrite)); errors.Is(err, io.ErrUnexpectedEOF) {
		return blobErrorf(http.StatusBadRequest, "InvalidInput", "the request body is incomplete")
	} else if err != nil {
		return err
	}

	memory, err := budget.Acquire(r.Context(), request)
	if err != nil {
		return err
	}
	defer memory.Release()
	body := make([]byte, r.ContentLength)
	if _, err := spool.ReadAt(body, 0); err != nil {
		return err
	}
	return use(body)
}

func (b PageBlobs) forward(w http.ResponseWriter, r *http.Request, nodes []gallery.NodeID, body []byte) error {
	for _, node := range nodes {
		resp, err := b.Peers.Forward(r, node, body)
		if err != nil {
			continue // not logged: the error contains the secret URL
		}
		defer resp.Body.Close()
		maps.Copy(w.Header(), resp.Header)
		w.WriteHeader(resp.StatusCode)
		if _, err := io.Copy(respond.Stream(w), resp.Body); err != nil {
			panic(http.ErrAbortHandler)
		}
		return nil
	}
	return blobErrorf(http.StatusServiceUnavailable, "ServerBusy", "the node that holds the disk is unreachable; try again later")
}

func (u *Upload) serve(w http.ResponseWriter, r *http.Request, body []byte) error {
	comp, err := blobOperation(r)
	if err != nil {
		return err
	}

	etag := `"` + u.ETag + `"`
	w.Header().Set("ETag", etag)
	w.Header().Set("Last-Modified", u.Modified.UTC().Format(http.TimeFormat))
	describePageBlob(w, u.Size)

	switch match := r.Header.Get("If-Match"); {
	case match != "" && match != "*" && match != etag:
		return blobErrorf(http.StatusPreconditionFailed, "ConditionNotMet", "If-Match does not match the blob's etag")
	case r.Method == http.MethodHead && comp == "":
		w.Header().Set("Content-Length", strconv.FormatInt(u.Size, 10))
		return nil
	case r.Method == http.MethodGet && comp == "pagelist":
		return writePageList(w, r, u.Size, u.Extents)
	case r.Method == http.MethodPut && comp == "properties":
		return u.setProperties(r.Header)
	case r.Method == http.MethodPut && r.Header.Get("X-Ms-Copy-Source") != "":
		return blobErrorf(http.StatusBadRequest, "UnsupportedHeader",
			"copying from a URL is not supported; create the disk with Copy or Import")
	case r.Method == http.MethodPut && comp == "page":
		err = u.putPage(w, r.Header, body)
	case r.Method == http.MethodPut && comp == "":
		err = u.putBlob(r.Header, body)
	default:
		return blobErrorf(http.StatusBadRequest, "InvalidOperation", "this URL only accepts the upload of a page blob")
	}

	if err == nil {
		w.WriteHeader(http.StatusCreated)
	}
	return err
}

// setProperties accepts the call with which AzCopy ends an upload. A disk has no content headers, so none are stored.
func (u *Upload) setProperties(h http.Header) error {
	if size := h.Get("X-Ms-Blob-Content-Length"); size != "" && size != strconv.FormatInt(u.Size, 10) {
		return blobErrorf(http.StatusBadRequest, "InvalidHeaderValue",
			"the size %.32q differs from the disk's upload size %d", size, u.Size)
	}
	if h.Get("X-Ms-Sequence-Number-Action") != "" {
		return blobErrorf(http.StatusBadRequest, "UnsupportedHeader", "sequence numbers are not supported")
	}
	return nil
}

// putBlob restarts the upload. The SDKs' functions that upload a whole file begin with it.
func (u *Upload) putBlob(h http.Header, body []byte) error {
	switch size := h.Get("X-Ms-Blob-Content-Length"); {
	case h.Get("X-Ms-Blob-Type") != "PageBlob" || len(body) > 0:
		return blobErrorf(http.StatusConflict, "InvalidBlobType", "a managed disk must be uploaded as a page blob")
	case h.Get("If-None-Match") == "*":
		return blobErrorf(http.StatusConflict, "BlobAlreadyExists", "the blob exists; allow overwriting, or write pages")
	case size != strconv.FormatInt(u.Size, 10):
		return blobErrorf(http.StatusBadRequest, "InvalidHeaderValue",
			"the size %.32q differs from the disk's upload size %d", size, u.Size)
	}
	return u.Clear(0, u.Size)
}

func (u *Upload) putPage(w http.ResponseWriter, h http.Header, body []byte) error {
	offset, length, err := parsePageRange(requestedRange(h), u.Size)
	if err != nil {
		return err
	}
	switch mode := strings.ToLower(h.Get("X-Ms-Page-Write")); {
	case mode == "clear" && len(body) == 0:
		return u.Clear(offset, length)
	case mode != "update" || int64(len(body)) != length:
		return blobErrorf(http.StatusBadRequest, "InvalidHeaderValue",
			"x-ms-page-write must be update with a body of the range's %d bytes, or clear without a body", length)
	}
	for _, c := range pageChecksums {
		if want := h.Get(c.header); want != "" {
			if want != base64.StdEncoding.EncodeToString(c.sum(body)) {
				return blobErrorf(http.StatusBadRequest, c.code, "the body does not match %s; send the pages again", c.header)
			}
			w.Header().Set(c.header, want)
		}
	}
	return u.Write(offset, body)
}

var azureCRC64 = crc64.MakeTable(0x9A6C9329AC4BC9B5)

var pageChecksums = []struct {
	header, code string
	sum          func([]byte) []byte
}{
	{"Content-MD5", "Md5Mismatch", func(b []byte) []byte { sum := md5.Sum(b); return sum[:] }},
	{"x-ms-content-crc64", "Crc64Mismatch", func(b []byte) []byte {
		return binary.LittleEndian.AppendUint64(nil, crc64.Checksum(b, azureCRC64))
	}},
}

// parsePageRange reads "bytes=FIRST-LAST", which must cover whole pages of a blob of the given size.
func parsePageRange(text string, size int64) (offset, length int64, err error) {
	bounds, ok := strings.CutPrefix(text, "bytes=")
	from, to, _ := strings.Cut(bounds, "-")
	first, firstErr := strconv.ParseInt(from, 10, 64)
	last, lastErr := strconv.ParseInt(to, 10, 64)
	if !ok || errors.Join(firstErr, lastErr) != nil || first > last || last >= size ||
		first%gallery.PageSize != 0 || (last+1)%gallery.PageSize != 0 {
		return 0, 0, blobErrorf(http.StatusRequestedRangeNotSatisfiable, "InvalidPageRange",
			"the range %.64q must cover whole 512-byte pages within the blob's %d bytes", text, size)
	}
	return first, last + 1 - first, nil
}

// Extents calls add, in order, for the parts of a range that may hold data.
type Extents func(offset, length int64, add func(offset, length int64) error) error

// writePageList responds to Get Page Ranges. The list can include zero pages, but never omits data.
func writePageList(w http.ResponseWriter, r *http.Request, size int64, extents Extents) error {
	from, to, err := parseListRange(requestedRange(r.Header), size)
	if err != nil {
		return err
	}

	w.Header().Set("Content-Type", "application/xml")
	out := bufio.NewWriter(respond.Stream(w))
	out.WriteString(xml.Header + "<PageList>")

	var start, end int64 // of the range that is not written yet
	flush := func() (err error) {
		if end > start {
			_, err = fmt.Fprintf(out, "<PageRange><Start>%d</Start><End>%d</End></PageRange>", start, end-1)
		}
		return err
	}

	err = extents(from, to-from, func(offset, length int64) (err error) {
		if first := offset &^ (gallery.PageSize - 1); first > end {
			err = flush()
			start = first
		}
		end = min(size, (offset+length+gallery.PageSize-1)&^(gallery.PageSize-1))
		return err
	})
	if err != nil || flush() != nil {
		panic(http.ErrAbortHandler) // a client must not take a partial list for a complete one
	}

	out.WriteString("</PageList>")
	_ = out.Flush() // fails only if the client is gone
	return nil
}

// parseListRange reads "", "bytes=FIRST-" or "bytes=FIRST-LAST", and cuts the range to the blob.
func parseListRange(text string, size int64) (from, to int64, err error) {
	if text == "" {
		return 0, size, nil
	}
	bounds, ok := strings.CutPrefix(text, "bytes=")
	first, last, dash := strings.Cut(bounds, "-")
	from, err = strconv.ParseInt(first, 10, 64)
	var lastErr error
	to = size - 1
	if last != "" {
		to, lastErr = strconv.ParseInt(last, 10, 64)
	}
	if !ok || !dash || errors.Join(err, lastErr) != nil || from > to || from >= size {
		return 0, 0, blobErrorf(http.StatusRequestedRangeNotSatisfiable, "InvalidRange",
			"the range %.64q must be bytes=FIRST-LAST and start within the blob's %d bytes", text, size)
	}
	return from, min(to, size-1) + 1, nil
}
