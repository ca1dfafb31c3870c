package fileserver

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"loggia/api/apitest"
	"loggia/api/authn"
	"loggia/api/chunks"
	"loggia/api/v1"
	"loggia/gallery"
)

// node serves one disk through a Handler. It keeps at most one download URL, which it learns of only in Barrier.
type node struct {
	Service
	http.Handler
	content    []byte
	created    *gallery.DownloadURL
	known      *gallery.DownloadURL
	creatorErr error
	resolved   string
}

func newNode(content []byte) *node {
	n := &node{content: content}
	h := New(Options{Service: n, Server: newServer(), Disks: n, Signer: n, Access: n,
		Origin: apitest.Router{URL: "https://node.test"}, Log: slog.New(slog.DiscardHandler)})
	mux := http.NewServeMux()
	mux.HandleFunc("POST /{v}/urls", h.CreateDownloadURL)
	mux.HandleFunc("GET /{v}/{lun}/{file}", h.DownloadDisk)
	n.Handler = h.Authenticate(mux, mux)
	return n
}

func (*node) SignDownload(id gallery.AccessID, path string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(string(id)+path)))
}

func (n *node) URLCreator(u *gallery.DownloadURL) (authn.Principal, error) {
	return authn.Principal{Name: u.CreatedBy}, n.creatorErr
}

func (n *node) Resolve(ctx context.Context, disk chunks.Version, format string) (Source, error) {
	caller, _ := authn.From(ctx)
	n.resolved = fmt.Sprintf("%s %d %s for %q", disk.Number, disk.LUN, format, caller.Name)
	return sourceOf("a", n.content), nil
}

func (n *node) Barrier(context.Context, string) (time.Duration, bool, error) {
	n.known = n.created
	return 0, false, nil
}

func (n *node) CreateDownloadURL(_ context.Context, _, _, v string, _ v1.DownloadURLRequest) (gallery.DownloadURL, error) {
	n.created = &gallery.DownloadURL{ID: "id", Path: "/" + v + "/os/disk.raw", CreatedBy: "publisher"}
	return *n.created, nil
}

func (n *node) ValidDownloadURL(context.Context, gallery.AccessID) (*gallery.DownloadURL, error) {
	if n.known == nil {
		return nil, &gallery.Error{Kind: gallery.ErrForbidden, Message: "revoked"}
	}
	return n.known, nil
}

func (n *node) request(method, url string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, url, strings.NewReader("{}"))
	r.Header.Set("Content-Type", "application/json")
	n.ServeHTTP(w, r)
	return w
}

func (n *node) createURL(t *testing.T) (u v1.DownloadURL) {
	t.Helper()
	w := n.request("POST", "/1.0.0/urls")
	if err := json.Unmarshal(w.Body.Bytes(), &u); err != nil || w.Code != 200 || w.Header().Get("Cache-Control") != "no-store" {
		t.Fatalf("%d %v %s: %v", w.Code, w.Header(), w.Body, err)
	}
	return u
}

func TestFileNamesAndDisks(t *testing.T) {
	n := newNode([]byte("bytes"))
	w := n.request("GET", "/1.0.0/3/my-disk.qcow2")
	if w.Body.String() != "bytes" || n.resolved != `1.0.0 3 qcow2 for ""` ||
		w.Header().Get("Content-Disposition") != `attachment; filename="my-disk.qcow2"` {
		t.Errorf("%d %v %q; resolved %s", w.Code, w.Header(), w.Body, n.resolved)
	}
	for _, path := range []string{"os/disk.iso", "os/.raw", "os/a%22b.raw", "os/a%0Ab.raw", "os/disk.sha256",
		"os/" + strings.Repeat("a", 252) + ".raw", "-1/d.raw", fmt.Sprint(gallery.MaxLUN+1, "/d.raw"), "data/d.raw"} {
		if w := n.request("GET", "/1.0.0/"+path); w.Code != 400 {
			t.Errorf("%.40s: status %d", path, w.Code)
		}
	}
}

func TestDownloadURLGrantsOneFileAsItsCreator(t *testing.T) {
	n := newNode([]byte("bytes"))
	u := n.createURL(t)
	if w := n.request("GET", u.URL); w.Body.String() != "bytes" || n.resolved != `1.0.0 -1 raw for "publisher"` {
		t.Errorf("%d %q; resolved %s", w.Code, w.Body, n.resolved)
	}
	if w := n.request("GET", u.SHA256URL); w.Body.String() != fmt.Sprintf("%x  disk.raw\n", sha256.Sum256(n.content)) {
		t.Errorf("checksum file: %d %q", w.Code, w.Body)
	}
	for _, edit := range [][2]string{{"1.0.0", "1.0.1"}, {"/os/", "/0/"}, {".raw", ".vhd"}, {"=id.", "=other."}, {"=id.", "=id.0"}} {
		if w := n.request("GET", strings.Replace(u.URL, edit[0], edit[1], 1)); w.Code != 403 {
			t.Errorf("%s in place of %s: status %d", edit[1], edit[0], w.Code)
		}
	}
}

// slowClient calls received after each write.
type slowClient struct {
	*httptest.ResponseRecorder
	received func()
}

func (c slowClient) Write(p []byte) (int, error) {
	defer c.received()
	return c.ResponseRecorder.Write(p)
}

func TestLostAccessEndsARunningDownload(t *testing.T) {
	for name, lose := range map[string]func(*node){
		"revoked":         func(n *node) { n.created, n.known = nil, nil },
		"creator deleted": func(n *node) { n.creatorErr = &gallery.Error{Kind: gallery.ErrForbidden} },
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(bytes.Repeat([]byte{1}, 2*maxBlock))
			u, w := n.createURL(t), slowClient{httptest.NewRecorder(), func() { lose(n) }}
			defer func() {
				if p := recover(); p != http.ErrAbortHandler || w.Body.Len() != maxBlock {
					t.Errorf("sent %d of %d bytes, and ended with %v", w.Body.Len(), len(n.content), p)
				}
				if w := n.request("GET", u.URL); w.Code != 403 {
					t.Errorf("the next request has status %d", w.Code)
				}
			}()
			n.ServeHTTP(w, httptest.NewRequest("GET", u.URL, nil))
		})
	}
}
