package importer

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"loggia/diskformat"
	"loggia/gallery"
	"loggia/node/config"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
)

type countedSource struct {
	diskformat.Source
	read atomic.Int64
}

func (s *countedSource) ReadAt(p []byte, off int64) (int, error) {
	s.read.Add(int64(len(p)))
	return s.Source.ReadAt(p, off)
}

func TestPageBlobImportFollowsTheData(t *testing.T) {
	data := make([]byte, 2<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	const size, half = 127 << 30, 1 << 20
	pieces := []diskformat.Piece{{At: 5 << 20, Length: half, Source: bytes.NewReader(data)},
		{At: 100<<30 - 512, Length: half, Source: bytes.NewReader(data), Offset: half}}
	blob := &countedSource{Source: diskformat.Assemble(size, pieces...)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		w.Header().Set("X-Ms-Blob-Type", "PageBlob")
		if blob.read.Load() > 64<<20 { // fail without downloading all of it
			http.NotFound(w, r)
			return
		}
		if r.URL.Query().Get("comp") != "pagelist" {
			http.ServeContent(w, r, "disk.bin", time.Time{}, io.NewSectionReader(blob, 0, size))
			return
		}
		w.Header().Set("Content-Type", "application/xml")
		var first, last int64
		if _, err := fmt.Sscanf(r.Header.Get("X-Ms-Range"), "bytes=%d-%d", &first, &last); err != nil {
			t.Error(err)
		}
		fmt.Fprint(w, "<PageList>")
		for _, p := range pieces {
			if start, end := max(p.At, first), min(p.At+p.Length-1, last); start <= end {
				fmt.Fprintf(w, "<PageRange><Start>%d</Start><End>%d</End></PageRange>", start, end)
			}
		}
		fmt.Fprint(w, "</PageList>")
	}))
	defer server.Close()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	web, err := NewWeb(config.Imports{Allow: []string{server.URL}, Networks: []string{"127.0.0.0/8"}, MaxSize: size}, nil, nil, nil)
	must(err)
	defer web.Close()
	l, j := New(Options{Fetch: web, TempDir: t.TempDir()}), &job{imp: gallery.Import{URI: server.URL + "/disk?sig=x"}}
	file, _, err := l.open(t.Context(), j)
	must(err)
	defer file.Close()
	img, err := l.loadImage(t.Context(), j, file)
	must(err)
	defer img.Close()

	o := publish.Options{Pool: buffer.New(64 << 20), Workers: 2, TempDir: t.TempDir()}
	got, err := publish.Root(t.Context(), img.Disks[0], o)
	must(err)
	if n := blob.read.Load(); n > int64(len(data))+1024 {
		t.Errorf("downloaded %d bytes for %d of data", n, len(data))
	}
	original, err := diskformat.Blob(blob.Source)
	must(err)
	if want, err := publish.Root(t.Context(), original, o); err != nil || got.Root != want.Root {
		t.Errorf("got the root %v, want %v: %v", got.Root, want.Root, err)
	}
}
