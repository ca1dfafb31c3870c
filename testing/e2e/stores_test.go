package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// restartWithStores restarts a region's server with other stores, each given as a YAML mapping.
func (s *servers) restartWithStores(t *testing.T, region string, stores ...string) {
	t.Helper()
	s.daemons[region].stop(t)
	text, err := os.ReadFile(s.conf[region])
	if err != nil {
		t.Fatal(err)
	}
	head, _, _ := strings.Cut(string(text), "stores:")
	if err := os.WriteFile(s.conf[region], []byte(head+"stores: ["+strings.Join(stores, ", ")+"]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.begin(region)
	s.ready(t, region)
}

// TestStoreRunbook follows docs/operations/stores.md: drain a store that holds a last copy, then lose its successor.
func TestStoreRunbook(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a", "b", "c"}, nil)
	dir := t.TempDir()
	store := func(name, path string) string {
		return fmt.Sprintf("{name: %s, kind: filesystem, path: %s, reserve: 1MiB}", name, filepath.Join(s.home("b"), path))
	}
	pulls := func(version, want string) {
		t.Helper()
		out := filepath.Join(t.TempDir(), "out")
		s.at("b").ok(t, "pull", version, "-o", out)
		same(t, out, want)
	}
	contains := func(got string, want ...string) {
		t.Helper()
		for _, text := range want {
			if !strings.Contains(got, text) {
				t.Errorf("no %q in:\n%s", text, got)
			}
		}
	}
	shared, single := image(t, filepath.Join(dir, "shared"), 4, 1), image(t, filepath.Join(dir, "single"), 4, 2)
	s.ok(t, "publish", shared, "g/i/1.0.0", "--regions", "a,b")
	s.at("b").ok(t, "publish", single, "g/i/2.0.0", "--regions", "b")

	// The node of region a asks that of b.
	packs, _ := filepath.Glob(filepath.Join(s.home("b"), "store", "*", "*", "*", "[gimpuv]", "*", "*"))
	var stored int64
	for _, path := range packs {
		if info, err := os.Stat(path); err == nil {
			stored += info.Size()
		}
	}
	eventually(t, "the size of the store", func() error {
		u := read[[]v1.StoreStatus](t, s.user, "store", "list", "--region", "b")[0].Usage
		if u == nil || u.Stored == nil || *u.Stored != stored || stored == 0 || u.ImageData == 0 {
			return fmt.Errorf("%+v, want %d bytes", u, stored)
		}
		return nil
	})

	s.fails(t, 2, []string{"REGION/NAME"}, "store", "drain", "main")
	s.fails(t, 3, []string{"store list"}, "store", "drain", "b/none")
	s.fails(t, 5, []string{"no other standard store"}, "store", "drain", "b/main")
	s.fails(t, 5, []string{"store drain b/main"}, "store", "remove", "b/main")
	s.restartWithStores(t, "b", store("main", "store"), store("second", "second"))
	contains(s.ok(t, "store", "drain", "b/main", "--wait"), "ready to remove")
	s.ok(t, "store", "remove", "b/main")
	pulls("g/i/2.0.0", single)
	s.ok(t, "verify", "--region", "b")

	s.restartWithStores(t, "b", store("third", "third"))
	eventually(t, "the lost store to be unavailable", func() error {
		if all := read[[]v1.StoreStatus](t, s.user, "store", "list", "--region", "b"); all[0].State != "unavailable" {
			return fmt.Errorf("%+v", all)
		}
		return nil
	})
	contains(s.ok(t, "status"), "b/second", "StoreUnavailable")
	contains(s.sendRequest(t, "GET", s.address("a")+"/metrics", s.vars["LOGGIA_TOKEN"], nil).body,
		`loggia_store_available{region="b",store="second"} 0`,
		`loggia_store_replicas{region="b",state="unavailable",store="second"} 2`)
	s.ok(t, "publish", shared, "g/i/3.0.0", "--regions", "a,b")
	s.fails(t, 5, []string{"g/i/2.0.0", "--force"}, "store", "remove", "b/second", "--lost")
	contains(s.ok(t, "store", "remove", "b/second", "--lost", "--force"), "g/i/2.0.0")
	s.ok(t, "wait", "g/i/1.0.0", "--timeout", "60s")
	pulls("g/i/1.0.0", shared)
}
