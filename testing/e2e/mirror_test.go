//go:build full

package e2e

import (
	"crypto/sha512"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"loggia/api/v1"
)

// vendor serves one image and its checksum list.
type vendor struct {
	mu           sync.Mutex
	file, listed string        // paths of the served image, and of the one whose checksum is listed
	gate         chan struct{} // if set, downloads of the image wait until it is closed
}

func (v *vendor) set(file, listed string, gate chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.file, v.listed, v.gate = file, listed, gate
}

func (v *vendor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v.mu.Lock()
	file, listed, gate := v.file, v.listed, v.gate
	v.mu.Unlock()
	if r.URL.Path == "/SHA512SUMS" {
		content, _ := os.ReadFile(listed)
		fmt.Fprintf(w, "%x  disk.raw\n", sha512.Sum512(content))
		return
	}
	if gate != nil && r.Method == http.MethodGet {
		select {
		case <-gate:
		case <-r.Context().Done():
		}
	}
	http.ServeFile(w, r, file)
}

func TestMirrorImportsEachChangeOnce(t *testing.T) {
	t.Parallel()
	dir, upstream := t.TempDir(), new(vendor)
	var images []string
	for n := range 3 {
		images = append(images, image(t, filepath.Join(dir, fmt.Sprint(n)), 4, uint64(n+1)))
	}
	web := httptest.NewServer(upstream)
	t.Cleanup(web.Close)
	s := startServersWith(t, []string{"a", "b", "c"}, nil, fmt.Sprintf("imports: {allow: ['%s'], networks: ['127.0.0.0/8']}\n", web.URL))
	s.awaitVoters(t)
	mirrorAt := func(region string) (m v1.Mirror) {
		_ = json.Unmarshal([]byte(s.at(region).run(t, "mirror", "show", "g/i", "-o", "json").out), &m) // empty without a leader
		return m
	}
	inState := func(region, want string) {
		t.Helper()
		eventually(t, "the mirror is "+want, func() error {
			if m := mirrorAt(region); m.State != want {
				return fmt.Errorf("%+v", m)
			}
			return nil
		})
	}

	home := s.leader(t, "a")
	other := map[string]string{"a": "b", "b": "c", "c": "a"}[home]
	upstream.set(images[0], images[0], nil)
	s.ok(t, "gallery", "create", "g")
	s.ok(t, "image", "create", "g/i")
	s.ok(t, "image", "update", "g/i", "--default-regions", "a,b,c")
	s.ok(t, "mirror", "create", "g/i", "--url", web.URL+"/disk.raw", "--checksums", web.URL+"/SHA512SUMS", "--location", home)
	s.ok(t, "mirror", "sync", "g/i") // unchanged

	upstream.set(images[0], images[1], nil) // the list is replaced first
	s.fails(t, 1, []string{"will retry", "checksum"}, "mirror", "sync", "g/i")
	if status := s.run(t, "status").out; !strings.Contains(status, "loggia mirror sync g/i") {
		t.Errorf("status does not show the failing mirror:\n%s", status)
	}
	upstream.set(images[1], images[1], nil)
	s.ok(t, "mirror", "sync", "g/i")

	gate := make(chan struct{})
	upstream.set(images[2], images[2], gate)
	s.ok(t, "mirror", "sync", "g/i", "--no-wait")
	inState(other, v1.MirrorImporting)
	s.daemons[home].kill(t) // the leader, which is also downloading
	close(gate)
	eventually(t, "a new leader takes a sync", func() error {
		if r := s.at(other).run(t, "mirror", "sync", "g/i", "--no-wait"); r.code != 0 {
			return fmt.Errorf("%s", r.err)
		}
		return nil
	})
	s.begin(home)
	inState(other, v1.MirrorCurrent)

	var versions []v1.Version
	if err := json.Unmarshal([]byte(s.at(other).ok(t, "version", "list", "g/i", "-o", "json")), &versions); err != nil || len(versions) != 3 {
		t.Fatalf("want exactly 3 versions: %+v, %v", versions, err)
	}
	for n, v := range versions {
		out := filepath.Join(t.TempDir(), "out")
		s.at(other).ok(t, "wait", "g/i/"+v.Name)
		s.at(other).ok(t, "pull", "g/i/"+v.Name, "-o", out)
		same(t, out, images[n])
	}

	for _, bad := range []string{"ftp://host/d.raw", "https://user:secret@host/d.raw", "https://host/images/"} {
		s.at(other).fails(t, 2, []string{"URL of a file"}, "mirror", "create", "g/i", "--url", bad, "--checksums", web.URL+"/SHA512SUMS")
	}

	// Another port of the same host is another origin.
	refused := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("imports.allow was ignored") }))
	t.Cleanup(refused.Close)
	s.at(other).fails(t, 1, []string{"imports.allow"}, "mirror", "create", "g/new", "--url", refused.URL+"/d.raw", "--checksums", refused.URL+"/SUMS")
}
