//go:build full

package e2e

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/internal/pgp/pgptest"
)

func TestMirrorSources(t *testing.T) {
	t.Parallel()
	dir, key := t.TempDir(), pgptest.NewKey(t)
	var downloads atomic.Int32
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".img") && r.Method == http.MethodGet {
			downloads.Add(1)
		}
		http.FileServer(http.Dir(dir)).ServeHTTP(w, r)
	}))
	t.Cleanup(web.Close)
	modified := time.Now().Add(-time.Hour)
	serve := func(name, content string) {
		saveText(t, filepath.Join(dir, name), content)
		modified = modified.Add(time.Minute)
		if err := os.Chtimes(filepath.Join(dir, name), modified, modified); err != nil {
			t.Fatal(err)
		}
	}
	release := func(number int, content, signed string) { // as Alpine does: only the image is signed
		name := fmt.Sprintf("os-%d.img", number)
		serve(name, content)
		serve(name+".asc", key.SignArmored(signed))
		serve(name+".sha256", fmt.Sprintf("%x\n", sha256.Sum256([]byte(content))))
	}
	first, second := loadText(t, image(t, filepath.Join(dir, "1"), 1, 1)), loadText(t, image(t, filepath.Join(dir, "2"), 1, 2))
	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	fmt.Fprint(zip, first)
	zip.Close()

	s := startServers(t, []string{"a"}, nil)
	versions := func(name string, want int) {
		t.Helper()
		if got := read[[]v1.Version](t, s.user, "version", "list", name); len(got) != want {
			t.Fatalf("%s has %d versions, want %d", name, len(got), want)
		}
	}
	create := []string{"mirror", "create", "g/i", "--url", web.URL + "/os-*.img", "--checksums", web.URL + "/os-*.img.sha256",
		"--keyring", writeIn(t, dir, "vendor.asc", key.Public())}
	release(8, second, second)
	release(9, first, first)
	s.fails(t, 1, []string{"imports.allow", "imports.networks"}, append(create, "--dry-run")...)
	s.reload(t, "a", loadText(t, s.conf["a"])+fmt.Sprintf("imports: {allow: ['%s'], networks: ['127.0.0.0/8']}\n", web.URL),
		"configuration reloaded")
	if out := s.ok(t, append(create, "--dry-run")...); !strings.Contains(out, "/os-9.img") || downloads.Load() != 0 {
		t.Errorf("after %d downloads, the dry run shows:\n%s", downloads.Load(), out)
	}
	s.fails(t, 3, nil, "gallery", "show", "g")

	revoked := read[v1.Mirror](t, s.user, create...).Version
	s.ok(t, "version", "revoke", "g/i/"+revoked, "--reason", "broken")
	s.ok(t, "version", "delete", "g/i/"+revoked, "--yes")
	s.ok(t, "mirror", "delete", "g/i")
	release(10, packed.String(), packed.String())
	if m := read[v1.Mirror](t, s.user, create...); m.Offered != revoked || !m.OfferedRevoked {
		t.Errorf("the revoked build, recompressed: %+v", m)
	}
	versions("g/i", 0)

	release(11, second, "other content")
	s.fails(t, 1, []string{"PGP signature does not verify"}, "mirror", "sync", "g/i")
	withoutKeyring := create[:7:7]
	s.fails(t, 1, []string{"PGP signature does not verify"}, withoutKeyring...)
	if p := read[v1.MirrorPreview](t, s.user, append(withoutKeyring, "--dry-run")...); !p.FileSigned {
		t.Errorf("the dry run ignores the stored keyring: %+v", p)
	}
	s.fails(t, 2, []string{"--remove-keyring"}, append(create, "--remove-keyring")...)
	release(11, second, second)
	s.ok(t, "operator", "expiry", "hold", "test")
	s.fails(t, 1, []string{"waiting", "operator expiry resume"}, "mirror", "sync", "g/i")
	versions("g/i", 0)
	s.ok(t, "operator", "expiry", "resume")
	s.ok(t, "mirror", "sync", "g/i")
	versions("g/i", 1)
	if m := read[v1.Mirror](t, s.user, append(withoutKeyring, "--remove-keyring")...); m.Keyring != "" {
		t.Error("the keyring was not removed")
	}

	serve("plain.img", first)
	s.ok(t, "mirror", "create", "g/plain", "--url", web.URL+"/plain.img")
	before := downloads.Load()
	if s.ok(t, "mirror", "sync", "g/plain"); downloads.Load() != before {
		t.Error("an unchanged file without a list was downloaded again")
	}
	for _, content := range []string{second, first, second} {
		serve("plain.img", content)
		s.ok(t, "mirror", "sync", "g/plain")
	}
	versions("g/plain", 2)
}
