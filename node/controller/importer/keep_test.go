package importer

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/config"
)

var _ keeper = object{}

func TestVerifiedImportIsDownloadedOnce(t *testing.T) {
	data := bytes.Repeat(content(1<<20), 29) // more than the cache of blocks holds
	source := &countedSource{Source: bytes.NewReader(data)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		w.Header().Set("Content-Type", "application/octet-stream")
		http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(source, 0, source.Size()))
	}))
	defer server.Close()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	web, err := NewWeb(config.Imports{Allow: []string{server.URL}, Networks: []string{"127.0.0.0/8"}, MaxSize: 1 << 30}, nil, nil, nil)
	must(err)
	defer web.Close()
	l := New(Options{Fetch: web, TempDir: t.TempDir(), Workers: 12})

	for checksum, workers := range map[string]int{fmt.Sprintf("sha256:%x", sha256.Sum256(data)): 12, "": remoteWorkers} {
		source.read.Store(0)
		j := &job{imp: gallery.Import{URI: server.URL + "/disk"}, retryTimeout: &backoff.ProgressTimeout{}}
		j.imp.Options.Checksum = checksum
		file, _, err := l.open(t.Context(), j)
		must(err)
		defer file.Close()
		img, err := l.loadImage(t.Context(), j, file)
		must(err)
		defer img.Close()
		if got := l.workersFor(file, img); got != workers {
			t.Errorf("checksum %q: %d workers, want %d", checksum, got, workers)
		}
		got := make([]byte, len(data))
		_, err = img.Disks[0].ReadAt(got, 0)
		must(err)
		if n := source.read.Load(); !bytes.Equal(got, data) || checksum != "" && n > source.Size()+1 {
			t.Errorf("checksum %q: downloaded %d bytes of %d, same content: %v", checksum, n, len(data), bytes.Equal(got, data))
		}
	}
}
