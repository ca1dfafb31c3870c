package fileserver

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"loggia/gallery"
	"loggia/transfer/codec/stream"
)

func compressible(content []byte, gzip bool) Source {
	source := sourceOf("a", content)
	open := source.Open
	source.Gzip, source.Open = gzip, func(ctx context.Context) (File, error) {
		f, err := open(ctx)
		f.ReadFrames = func(p []byte, off int64) (int, []Frame, error) { return ReadPlain(f, p, off) }
		return f, err
	}
	return source
}

func TestContentEncoding(t *testing.T) {
	content := bytes.Repeat([]byte("0123456789"), maxBlock/8)
	for _, c := range []struct {
		method, agent, accept, ranges, want string
		gzip                                bool
	}{
		{"GET", "curl/7.88.1", "deflate, gzip, ZSTD", "", "zstd", true},
		{"GET", "curl/7.61.1", "deflate, gzip", "", "gzip", true},
		{"GET", "containerd/v2.1.0", "zstd;q=1.0, gzip; q=0.8, deflate;q=0.5", "", "zstd", false},
		{"GET", "python-requests/2.32.5", "gzip, deflate, zstd", "", "", true},
		{"GET", "python-requests/2.32.5", "gzip, deflate", "", "", true},
		{"GET", "python-httpx/0.28.1", "gzip, deflate, zstd", "", "", false},
		{"GET", "node", "br, gzip, deflate, zstd", "", "", false},
		{"GET", "Go-http-client/2.0", "gzip", "", "gzip", true},
		{"GET", "", "zstd, identity;q=0.5,", "", "zstd", false},
		{"GET", "", "zstd, *", "", "", false},
		{"GET", "", "gzip, zstd;q=0", "", "gzip", true},
		{"GET", "", "gzip", "", "", false},
		{"GET", "", "*", "", "", true},
		{"GET", "", "zstd;q=x", "", "", true},
		{"GET", "", "zstd", "bytes=0-", "", true},
		{"GET", "", "zstd", "bytes=0-0,2-2", "zstd", true}, // several ranges get the whole file
		{"HEAD", "", "zstd", "", "", true},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(c.method, "/", nil)
		r.Header.Set("Accept-Encoding", c.accept)
		r.Header.Set("Range", c.ranges)
		r.Header.Set("User-Agent", c.agent)
		if err := send(newServer(), w, r, compressible(content, c.gzip)); err != nil {
			t.Fatal(err)
		}
		h, plain := w.Header(), c.want == ""
		if h.Get("Content-Encoding") != c.want || h.Get("Vary") != "Accept-Encoding, User-Agent" ||
			(h.Get("Content-Length") != "") != plain || (h.Get("ETag") == `"tag"`) != plain {
			t.Errorf("%+v: headers %v", c, h)
		}
		body := w.Body.Bytes()
		if !plain {
			if len(body) > len(content)/10 {
				t.Errorf("%+v: %d bytes", c, len(body))
			}
			decoded, err := stream.NewReader(stream.Detect(body), w.Body)
			if err == nil {
				body, err = io.ReadAll(decoded)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if c.method == "GET" && !bytes.Equal(body, content) {
			t.Errorf("%+v: wrong body of %d bytes", c, len(body))
		}
	}
}

func TestCompressedResponseIsRevalidatedByItsWeakETag(t *testing.T) {
	w, r := httptest.NewRecorder(), get()
	r.Header.Set("Accept-Encoding", "zstd")
	r.Header.Set("If-None-Match", `W/"tag"`)
	if err := send(newServer(), w, r, compressible([]byte("0123"), false)); err != nil || w.Code != 304 {
		t.Errorf("status %d, %v", w.Code, err)
	}
}

// A sequence of zstd frames is valid after any frame, so only the aborted connection shows that bytes are missing.
func TestCompressedDownloadIsAbortedWhenAccessEnds(t *testing.T) {
	for _, coding := range []string{"zstd", "gzip"} {
		source, checks := compressible(make([]byte, 2*maxBlock), true), 0
		source.Check = func() error {
			if checks++; checks == 3 {
				return gallery.ErrForbidden
			}
			return nil
		}
		r := get()
		r.Header.Set("Accept-Encoding", coding)
		func() {
			defer func() {
				if got := recover(); got != http.ErrAbortHandler {
					t.Errorf("%s: recovered %v", coding, got)
				}
			}()
			_ = send(newServer(), httptest.NewRecorder(), r, source)
		}()
	}
}
