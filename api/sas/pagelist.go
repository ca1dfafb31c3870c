package sas

import (
	"bufio"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"loggia/api/respond"
	"loggia/gallery"
)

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
			err, start = flush(), first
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
	if to = size - 1; last != "" {
		to, lastErr = strconv.ParseInt(last, 10, 64)
	}
	if !ok || !dash || errors.Join(err, lastErr) != nil || from > to || from >= size {
		return 0, 0, blobErrorf(http.StatusRequestedRangeNotSatisfiable, "InvalidRange",
			"the range %.64q must be bytes=FIRST-LAST and start within the blob's %d bytes", text, size)
	}
	return from, min(to, size-1) + 1, nil
}
