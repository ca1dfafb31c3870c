package outgoing

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"sort"
	"strings"
	"time"

	"loggia/internal/backoff"
)

// Settings for the Get Page Ranges operation of Azure's Blob API.
const (
	blobAPIVersion = "2020-10-02" // the first with markers

	// A list can time out on the server if the blob is fragmented. It is then requested in smaller segments.
	maxSegment = 8 << 30
	minSegment = 128 << 20

	maxListBody     = 16 << 20 // fits a minSegment in which every other page is written
	maxListRequests = 20_000
	maxListTime     = 10 * time.Minute

	throttledListPause = 3 * time.Second

	minHole   = 256 << 10 // a smaller hole is downloaded, which is faster than another request
	maxRanges = 1 << 18
)

func isPageBlob(resp *http.Response) bool { return resp.Header.Get("X-Ms-Blob-Type") == "PageBlob" }

type dataRange struct{ start, end int64 }

// dataRanges is a sorted list of the parts of a file that may hold data. It stays bounded by merging neighbors.
type dataRanges struct {
	list    []dataRange
	minHole int64
}

// add covers a range. If it comes out of order, everything up to the last range is covered too.
func (d *dataRanges) add(r dataRange) {
	for n := len(d.list); n > 0 && r.start-d.list[n-1].end < d.minHole; n-- {
		r = dataRange{min(r.start, d.list[n-1].start), max(r.end, d.list[n-1].end)}
		d.list = d.list[:n-1]
	}
	d.list = append(d.list, r)
	if len(d.list) > maxRanges {
		all := d.list
		d.list = nil
		d.minHole = 2 * d.minHole
		for _, r := range all {
			d.add(r)
		}
	}
}

// DataRanges yields the start and end of the parts that may hold data, in order. The rest of the file is zeros. Only a
// page blob has more than one part.
func (f *File) DataRanges() iter.Seq2[int64, int64] { return f.rangesIn(0, f.size) }

func (f *File) rangesIn(start, end int64) iter.Seq2[int64, int64] {
	return func(yield func(start, end int64) bool) {
		if f.pages == nil {
			yield(start, end)
			return
		}
		list := f.pages.list
		for _, r := range list[sort.Search(len(list), func(i int) bool { return list[i].end > start }):] {
			if r.start >= end || !yield(max(r.start, start), min(r.end, end)) {
				return
			}
		}
	}
}

// fetchData fills b from offset off, and downloads only the parts that may hold data.
func (f *File) fetchData(b []byte, off int64) error {
	clear(b)
	for start, end := range f.rangesIn(off, off+int64(len(b))) {
		if err := f.c.retry(f.ctx, func() error { return f.fetch(b[start-off:end-off], start) }); err != nil {
			return err
		}
	}
	return nil
}

// pageLister reads the page ranges of one blob.
type pageLister struct {
	file     *File
	ranges   *dataRanges
	requests int
	unpaged  bool // the server rejects maxresults
}

// listPages returns the ranges of a page blob. What the server does not list, for any reason, counts as data. It fails
// only if the blob has changed or the file's context has ended.
func (f *File) listPages() (*dataRanges, error) {
	ctx, cancel := context.WithTimeout(f.ctx, maxListTime)
	defer cancel()
	l := pageLister{file: f, ranges: &dataRanges{minHole: minHole}}
	for start, length := int64(0), int64(maxSegment); start < f.size; {
		segment := dataRange{start, start + min(length, f.size-start)}
		switch err := l.listSegment(ctx, segment); {
		case err == nil:
			start = segment.end
		case errors.Is(err, ErrChanged) || f.ctx.Err() != nil:
			return nil, err
		case errors.Is(err, errThrottled) && f.c.retryFor > 0 && backoff.Sleep(ctx, throttledListPause) == nil:
		case errors.Is(err, ErrRefused) && !l.unpaged:
			l.unpaged = true
		case transient(err) && length > minSegment && backoff.Sleep(ctx, time.Second) == nil:
			length /= 8
		default:
			l.ranges.add(dataRange{start, f.size})
			return l.ranges, nil
		}
	}
	return l.ranges, nil
}

func (l *pageLister) listSegment(ctx context.Context, segment dataRange) (err error) {
	for marker := ""; ; {
		l.requests++
		if l.requests > maxListRequests {
			return fmt.Errorf("%w: the page list needs more than %d requests", ErrContent, maxListRequests)
		}
		previous := marker
		if marker, err = l.listOnce(ctx, segment, marker); err != nil || marker == "" {
			return err
		}
		if marker == previous {
			return fmt.Errorf("%w: the page list repeats its marker", ErrContent)
		}
	}
}

func (l *pageLister) listOnce(ctx context.Context, segment dataRange, marker string) (next string, err error) {
	f := l.file
	query := url.Values{"comp": {"pagelist"}}
	if !l.unpaged {
		query.Set("maxresults", "10000")
	}
	if marker != "" {
		query.Set("marker", marker)
	}
	at := *f.at.Load()
	separator := "?"
	if strings.Contains(at, "?") { // a signature must keep its spelling
		separator = "&"
	}
	resp, err := f.c.request(ctx, http.MethodGet, at+separator+query.Encode(), -1, -1, http.Header{
		"X-Ms-Version": {blobAPIVersion},
		"X-Ms-Range":   {fmt.Sprintf("bytes=%d-%d", segment.start, segment.end-1)}})
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if !strings.Contains(resp.Header.Get("Content-Type"), "/xml") || contentCoding(resp) != "" {
		return "", fmt.Errorf("%w: the server does not list pages", ErrContent)
	}
	if etag := resp.Header.Get("ETag"); etag != "" && etag != f.etag {
		return "", fmt.Errorf("list the pages on %s: %w", resp.Request.URL.Host, ErrChanged)
	}
	return parsePageList(io.LimitReader(&watchedBody{r: resp.Body}, maxListBody), segment, l.ranges)
}

// parsePageList adds the listed ranges within a segment, and returns the marker of the next part of the list.
func parsePageList(body io.Reader, segment dataRange, into *dataRanges) (next string, err error) {
	list := struct {
		XMLName    xml.Name `xml:"PageList"`
		PageRange  rangeAdder
		NextMarker string
	}{PageRange: rangeAdder{segment, into}}
	err = xml.NewDecoder(body).Decode(&list)
	return list.NextMarker, err
}

// rangeAdder receives each PageRange element, so that a long list takes no memory.
type rangeAdder struct {
	segment dataRange
	into    *dataRanges
}

// UnmarshalXML implements xml.Unmarshaler.
func (a *rangeAdder) UnmarshalXML(d *xml.Decoder, element xml.StartElement) error {
	r := struct{ Start, End int64 }{-1, -1} // End is inclusive
	if err := d.DecodeElement(&r, &element); err != nil {
		return err
	}
	if r.Start < 0 || r.End < r.Start {
		return fmt.Errorf("%w: the page list has an invalid range", ErrContent)
	}
	if r.Start >= a.segment.end || r.End < a.segment.start { // as from a cache that ignores x-ms-range
		return fmt.Errorf("%w: the page list is for another part of the blob", ErrContent)
	}
	a.into.add(dataRange{max(r.Start, a.segment.start), min(r.End, a.segment.end-1) + 1})
	return nil
}
