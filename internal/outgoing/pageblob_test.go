package outgoing

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// pageBlob is a server for a page blob whose written pages are all 0xAA. It lists two ranges per response.
type pageBlob struct {
	size    int64
	written []dataRange
	// intercept, if set, may respond to a list request instead.
	intercept  func(w http.ResponseWriter, r *http.Request, segment dataRange) bool
	downloaded atomic.Int64
}

func (p *pageBlob) ReadAt(b []byte, off int64) (int, error) {
	clear(b)
	for _, r := range p.written {
		for i := max(r.start, off); i < min(r.end, off+int64(len(b))); i++ {
			b[i-off] = 0xAA
		}
	}
	p.downloaded.Add(int64(len(b)))
	return len(b), nil
}

func (p *pageBlob) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("If-Match") != "" { // as the export of a managed disk
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	w.Header().Set("X-Ms-Blob-Type", "PageBlob")
	if w.Header().Set("ETag", `"0x1"`); !r.URL.Query().Has("sig") && r.Header.Get("X-Ms-Version") == "" {
		w.Header().Set("ETag", "0x1")
	}
	if r.URL.Query().Get("comp") != "pagelist" {
		w.Header().Set("Content-Type", "application/octet-stream")
		http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(p, 0, p.size))
		return
	}
	var segment dataRange
	if _, err := fmt.Sscanf(r.Header.Get("X-Ms-Range"), "bytes=%d-%d", &segment.start, &segment.end); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/xml")
	if p.intercept != nil && p.intercept(w, r, segment) {
		return
	}
	rest := slices.DeleteFunc(slices.Clone(p.written), func(r dataRange) bool { return r.end <= segment.start || r.start > segment.end })
	skip, _ := strconv.Atoi(strings.TrimPrefix(r.URL.Query().Get("marker"), "2!&"))
	marker := ""
	if rest = rest[skip:]; len(rest) > 2 && r.URL.Query().Has("maxresults") {
		rest, marker = rest[:2], fmt.Sprint("2!&amp;", skip+2)
	}
	fmt.Fprint(w, "\ufeff<?xml version=\"1.0\" encoding=\"utf-8\"?><PageList>")
	for _, r := range rest {
		fmt.Fprintf(w, "<PageRange><Start>%d</Start><End>%d</End></PageRange>", r.start, r.end-1)
	}
	fmt.Fprintf(w, "<NextMarker>%s</NextMarker></PageList>", marker)
}

func (p *pageBlob) open(t *testing.T, query string) (*File, error) {
	srv := httptest.NewServer(p)
	t.Cleanup(srv.Close)
	return client(t, Policy{Allow: []string{srv.URL}, Networks: loopback}).Open(t.Context(), srv.URL+"/d.vhd"+query, 1<<40, t.TempDir(), nil)
}

func rangesOf(f *File) (all []dataRange) {
	for start, end := range f.DataRanges() {
		all = append(all, dataRange{start, end})
	}
	return all
}

func TestPageBlobDownloadsOnlyItsPages(t *testing.T) {
	for _, query := range []string{"?sv=1&sig=a%2Bb", ""} {
		p := &pageBlob{size: 20<<20 + 512, written: []dataRange{{0, 512}, {1 << 20, 1<<20 + 1024}, {4<<20 - 512, 4<<20 + 512},
			{9 << 20, 9<<20 + 512}, {20 << 20, 20<<20 + 512}}}
		f, err := p.open(t, query)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
		if n := p.downloaded.Load(); err != nil || n > 3584+2 {
			t.Errorf("%q: downloaded %d bytes for 3584 of data: %v", query, n, err)
		}
		want := make([]byte, p.size)
		if _, _ = p.ReadAt(want, 0); !bytes.Equal(got, want) {
			t.Errorf("%q: the content differs", query)
		}
	}
}

func TestPageList(t *testing.T) {
	const size = 20 << 30
	written := []dataRange{{0, 512}, {1 << 20, 2 << 20}, {3 << 20, 4 << 20}, {maxSegment - 512, maxSegment + 512}, {size - 512, size}}
	all := []dataRange{{0, size}}
	respond := func(status int, body string, when func(r *http.Request, segment dataRange) bool) func(http.ResponseWriter, *http.Request, dataRange) bool {
		return func(w http.ResponseWriter, r *http.Request, segment dataRange) bool {
			if when != nil && !when(r, segment) {
				return false
			}
			w.WriteHeader(status)
			fmt.Fprint(w, body)
			return true
		}
	}
	for name, test := range map[string]struct {
		intercept func(http.ResponseWriter, *http.Request, dataRange) bool
		want      []dataRange
	}{
		"segments and markers": {nil, written},
		"no markers":           {respond(400, "", func(r *http.Request, _ dataRange) bool { return r.URL.Query().Has("maxresults") }), written},
		"fragmented":           {respond(500, "", func(_ *http.Request, s dataRange) bool { return s.end-s.start > 1<<30 }), written},
		"refused":              {respond(403, "", nil), all},
		"refused halfway": {respond(403, "", func(_ *http.Request, s dataRange) bool { return s.start > 0 }),
			append(slices.Clone(written[:3]), dataRange{maxSegment - 512, size})},
		"cached first segment": {respond(200, "<PageList><PageRange><Start>0</Start><End>511</End></PageRange></PageList>", nil),
			[]dataRange{{0, 512}, {maxSegment, size}}},
		"truncated":       {respond(200, "<PageList><PageRange><Start>0</Start><End>511</End></PageRange>", nil), all},
		"other document":  {respond(200, "<Error/>", nil), all},
		"range lacks End": {respond(200, "<PageList><PageRange><Start>0</Start></PageRange></PageList>", nil), all},
		"endless":         {respond(200, "<PageList><NextMarker>x</NextMarker></PageList>", nil), all},
		"query ignored": {func(w http.ResponseWriter, _ *http.Request, _ dataRange) bool {
			w.Header().Set("Content-Type", "application/octet-stream")
			fmt.Fprint(w, "<PageList/>")
			return true
		}, all},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, err := (&pageBlob{size: size, written: written, intercept: test.intercept}).open(t, "?sig=x")
			if err != nil {
				t.Fatal(err)
			}
			if got := rangesOf(f); !slices.Equal(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

func TestPageListOfAChangedBlob(t *testing.T) {
	for _, change := range []func(http.ResponseWriter){
		func(w http.ResponseWriter) { w.WriteHeader(http.StatusPreconditionFailed) },
		func(w http.ResponseWriter) { w.Header().Set("ETag", `"0x2"`) },
	} {
		p := &pageBlob{size: 512, intercept: func(w http.ResponseWriter, _ *http.Request, _ dataRange) bool { change(w); return true }}
		if _, err := p.open(t, "?sig=secret"); !errors.Is(err, ErrChanged) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v", err)
		}
	}
}

func TestDataRangesStayBounded(t *testing.T) {
	d := dataRanges{minHole: minHole}
	const n, step = 2 * maxRanges, 3 * minHole
	for i := range int64(n) {
		d.add(dataRange{i * step, i*step + 512})
	}
	if want := []dataRange{{0, (n-1)*step + 512}}; !slices.Equal(d.list, want) {
		t.Errorf("got %d ranges, want %v", len(d.list), want)
	}
}

func FuzzParsePageList(f *testing.F) {
	f.Add("<PageList><PageRange><Start>9000000</Start><End>9223372036854775807</End></PageRange>" +
		"<PageRange><Start>0</Start><End>1023</End></PageRange><NextMarker/></PageList>")
	f.Fuzz(func(t *testing.T, body string) {
		d, segment := dataRanges{minHole: minHole}, dataRange{512, 1 << 30}
		_, _ = parsePageList(strings.NewReader(body), segment, &d)
		at := segment.start
		for _, r := range d.list {
			if r.start < at || r.end <= r.start || r.end > segment.end {
				t.Fatalf("invalid ranges %v", d.list)
			}
			at = r.end
		}
	})
}
