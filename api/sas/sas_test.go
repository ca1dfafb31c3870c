package sas

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"loggia/api/fileserver"
	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/node/nodetest"
)

var now = time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)

var ref = gallery.SnapshotRef{GroupRef: gallery.GroupRef{Subscription: "00000000-0000-4000-8000-0000000000a1", Group: "RG"}, Name: "snap"}

func signer(t testing.TB, seed byte) *Signer {
	t.Helper()
	s, err := NewSigner(bytes.Repeat([]byte{seed}, 32))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func token(s *Signer, life time.Duration) string {
	return strings.TrimPrefix(s.Sign(ref, gallery.Access{ID: "access", Expires: now.Add(life)}), Path)
}

func TestTokens(t *testing.T) {
	s := signer(t, 1)
	good := token(s, time.Hour)
	got, access, err := s.Read(good, now)
	if err != nil || got != ref || access != "access" {
		t.Fatalf("got %v, %q, %v", got, access, err)
	}
	for name, bad := range map[string]string{
		"ended": token(s, 0), "of another cluster": token(signer(t, 2), time.Hour), "cut": good[:len(good)-1], "longer": good + "A",
		"changed": "B" + good[1:], "empty": "", "nonsense": "%%%", "huge": strings.Repeat("A", maxToken+1), "padded": good + "=",
	} {
		if _, _, err := s.Read(bad, now); !errors.Is(err, errInvalidURL) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	s := signer(f, 1)
	f.Add(token(s, time.Hour))
	f.Add("")
	f.Add(strings.Repeat("A", 60))
	f.Fuzz(func(t *testing.T, text string) {
		got, _, err := s.Read(text, now)
		if err == nil && got != ref {
			t.Fatalf("%q is taken for %v", text, got)
		}
	})
}

// shelf serves one file, or fails with an error.
type shelf struct {
	data []byte
	err  error
}

func sourceOf(f fileserver.File) fileserver.Source {
	return fileserver.Source{Check: func() error { return nil }, Open: func(context.Context) (fileserver.File, error) { return f, nil }}
}

var server = fileserver.NewServer(budget.UsualNode(), slog.New(slog.DiscardHandler))

func (s *shelf) Resolve(_ context.Context, got gallery.SnapshotRef, access gallery.AccessID, raw bool) (fileserver.Source, error) {
	if s.err != nil {
		return fileserver.Source{}, s.err
	}
	if got != ref || access != "access" || !raw {
		return fileserver.Source{}, &gallery.Error{Kind: gallery.ErrNotFound}
	}
	return sourceOf(fileserver.File{ReaderAt: bytes.NewReader(s.data), Size: int64(len(s.data)), Name: "snap.raw", ETag: "tag", Modified: now}), nil
}

func TestHandler(t *testing.T) {
	s, disk := signer(t, 1), &shelf{data: []byte("0123456789")}
	h := Handler(s, disk, server, nodetest.Clock(func() time.Time { return now }), slog.New(slog.DiscardHandler))
	good := Path + token(s, time.Hour) + "?format=raw"
	for _, test := range []struct {
		name, method, path, ranges string
		err                        error
		status                     int
		body                       string
	}{
		{"whole", "GET", good, "", nil, 200, "0123456789"},
		{"a range", "GET", good, "bytes=2-4", nil, 206, "234"},
		{"head", "HEAD", good, "", nil, 200, ""},
		{"beyond", "GET", good, "bytes=20-", nil, 416, ""},
		{"post", "POST", good, "", nil, 405, ""},
		{"ended", "GET", Path + token(s, -time.Second) + "?format=raw", "", nil, 403, ""},
		{"forged", "GET", Path + token(signer(t, 2), time.Hour), "", nil, 403, ""},
		{"taken back", "GET", good, "", &gallery.Error{Kind: gallery.ErrNotFound}, 403, ""},
		{"not here", "GET", good, "", &gallery.Error{Kind: gallery.ErrUnavailable}, 503, ""},
	} {
		disk.err = test.err
		req := httptest.NewRequest(test.method, test.path, nil)
		if test.ranges != "" {
			req.Header.Set("Range", test.ranges)
		}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, req)
		if w.Code != test.status || test.body != "" && w.Body.String() != test.body {
			t.Errorf("%s: got %d %q, want %d %q", test.name, w.Code, w.Body, test.status, test.body)
		}
		if test.status == http.StatusForbidden && strings.TrimSpace(w.Body.String()) != errInvalidURL.Error() {
			t.Errorf("%s: says %q", test.name, w.Body)
		}
	}
}

// broken is a disk whose reads fail halfway.
type broken struct{}

func (broken) Resolve(context.Context, gallery.SnapshotRef, gallery.AccessID, bool) (fileserver.Source, error) {
	return sourceOf(fileserver.File{ReaderAt: failing{}, Size: 1 << 20, Name: "x", ETag: "t"}), nil
}

type failing struct{}

func (failing) ReadAt(p []byte, off int64) (int, error) {
	if off > 0 {
		return 0, errors.New("damaged")
	}
	return min(len(p), 1000), nil
}

// A client can never mistake a download that fails halfway for a complete one.
func TestFailedDownloadIsAborted(t *testing.T) {
	s := signer(t, 1)
	srv := httptest.NewServer(Handler(s, broken{}, server, nodetest.Clock(func() time.Time { return now }), slog.New(slog.DiscardHandler)))
	defer srv.Close()
	resp, err := http.Get(srv.URL + Path + token(s, time.Hour))
	if err != nil {
		return // it failed before the header, which the client notices too
	}
	defer resp.Body.Close()
	if _, err := io.ReadAll(resp.Body); err == nil {
		t.Error("half a disk was read without an error")
	}
}

// A SAS URL is a credential, so it is not logged when its disk cannot be opened.
func TestURLIsNotLogged(t *testing.T) {
	s, log := signer(t, 1), bytes.Buffer{}
	h := Handler(s, &shelf{err: errors.New("broken")}, server, nodetest.Clock(func() time.Time { return now }), slog.New(slog.NewTextHandler(&log, nil)))
	good := token(s, time.Hour)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, Path+good, nil))
	if w.Code != http.StatusInternalServerError || !strings.Contains(log.String(), "broken") {
		t.Fatalf("got %d, log %q; want the failure in the log", w.Code, log.String())
	}
	if strings.Contains(log.String(), good) || strings.Contains(w.Body.String(), good) {
		t.Errorf("the URL is in %q or %q", log.String(), w.Body)
	}
}
