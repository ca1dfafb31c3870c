package e2e

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

func TestNewVersionsInherit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	one, two := image(t, filepath.Join(dir, "one.raw"), 1, 1), image(t, filepath.Join(dir, "two.raw"), 1, 2)
	web := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(web.Close)
	s := startDev(t, "a,b", "--imports-allow", web.URL)
	s.ok(t, "encryption-set", "create", "k")
	first := read[v1.Version](t, s.user, "publish", one, "g/i/1.0.0", "--regions", "a,b", "--encryption-set", "k")
	principal, ci := s.join(t, "ci")
	s.ok(t, "acl", "role", "assign", "Image Publisher", principal.ID, "--scope", strings.TrimSuffix(first.ID, "/versions/1.0.0"))
	check := func(t *testing.T, number string, regions int, encrypted bool) {
		t.Helper()
		v := read[v1.Version](t, s.user, "version", "show", "g/i/"+number)
		if len(v.TargetRegions) != regions || v.Encrypted != encrypted {
			t.Errorf("%s: encrypted %t in %+v", number, v.Encrypted, v.TargetRegions)
		}
	}
	put := func(t *testing.T, path, body string) {
		t.Helper()
		if status, text := s.raw(t, ci, "PUT", "/v1/galleries/g/images/i/versions/"+path, body); status != 200 {
			t.Fatalf("PUT %s: %d %s", path, status, text)
		}
	}

	t.Run("every way, without a role on the set", func(t *testing.T) {
		ci.says(t, "publish "+two+" g/i/1.1.0 --dry-run", 0, "inherits its regions from 1.0.0: a, b", "encryption set from 1.0.0: k")
		ci.ok(t, "publish", two, "g/i/1.1.0")
		ci.ok(t, "import", web.URL+"/one.raw", "g/i/1.2.0")
		ci.ok(t, "version", "copy", "g/i/1.1.0", "g/i/1.3.0")
		file, err := os.ReadFile(one)
		if err != nil {
			t.Fatal(err)
		}
		put(t, "1.4.0/file", string(file))
		put(t, "1.5.0", `{"inherit": true, "imports": [{"lun": -1, "uri": "`+web.URL+`/one.raw"}]}`)
		for _, number := range []string{"1.1.0", "1.2.0", "1.3.0", "1.4.0", "1.5.0"} {
			check(t, number, 2, true)
		}
	})
	t.Run("a paused region", func(t *testing.T) {
		s.ok(t, "pause", "--region", "b")
		for range 2 {
			ci.says(t, "publish "+image(t, filepath.Join(dir, "three.raw"), 1, 3)+" g/i/2.0.0", 0, "not waiting for the inherited region b")
		}
		s.says(t, "publish "+image(t, filepath.Join(dir, "four.raw"), 1, 4)+" g/other/1.0.0 --location b --wait none", 0, "is durable in a")
		s.ok(t, "resume", "--region", "b")
	})
	t.Run("only another region", func(t *testing.T) {
		s.says(t, "publish "+two+" g/other/1.0.1 --dry-run", 0, "inherits its regions from 1.0.0: b")
	})
	t.Run("a repeat after a change", func(t *testing.T) {
		ci.ok(t, "publish", one, "g/i/3.0.0", "--no-defaults")
		check(t, "3.0.0", 1, false)
		ci.ok(t, "publish", two, "g/i/1.1.0", "--wait", "2")
	})
	t.Run("a mirror", func(t *testing.T) {
		s.ok(t, "publish", one, "g/i/4.0.0", "--regions", "a,b", "--encryption-set", "k")
		image(t, filepath.Join(dir, "five.raw"), 1, 5)
		m := read[v1.Mirror](t, s.user, "mirror", "create", "g/i", "--url", web.URL+"/five.raw")
		check(t, m.Version, 2, true)
	})
}
