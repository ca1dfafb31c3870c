package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "loggia/api/v1"
)

// buildOnDamagedBase publishes IMAGE/1.0.0, damages its stored data, and returns the next build, which has that data.
func buildOnDamagedBase(t *testing.T, u user, store, dir, name string, seed uint64) string {
	t.Helper()
	disk := image(t, filepath.Join(dir, name), 1, seed)
	u.ok(t, "publish", disk, "g/"+name+"/1.0.0")
	corrupt(t, store, sample(t, disk, mib/2))
	if err := os.Truncate(disk, 2*mib); err != nil {
		t.Fatal(err)
	}
	edit(t, disk, mib, []byte("next build"))
	return disk
}

func TestBuildOnADamagedBaseIsReadable(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	web := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(web.Close)
	s := startServersWith(t, []string{"a"}, nil, "memory: {read_cache: 0}\nchecks: {bytes: 1KiB, requests: 1}\n"+
		fmt.Sprintf("imports: {allow: ['%s'], networks: ['127.0.0.0/8']}\n", web.URL))
	for seed, command := range []string{"publish", "import"} {
		disk := buildOnDamagedBase(t, s.user, s.store("a"), dir, command, uint64(seed))
		principal, ci := s.join(t, command)
		s.ok(t, "acl", "role", "assign", "Image Publisher", principal.ID, "--scope", read[v1.Image](t, s.user, "image", "show", "g/"+command).ID)
		source := map[string]string{"publish": disk, "import": web.URL + "/" + command}[command]
		ci.says(t, command+" "+source+" g/"+command+"/1.0.1 --fail-if-exists", 0, "is repaired")
		s.pullsAs(t, "g/"+command+"/1.0.1", disk)
	}

	disk := buildOnDamagedBase(t, s.user, s.store("a"), dir, "early", 2)
	s.ok(t, "publish", disk, "g/early/1.0.1", "--wait", "local")
	s.says(t, "wait g/early/1.0.1", 6, "damaged in a; publish it again")
	s.ok(t, "publish", disk, "g/early/1.0.1")
	s.pullsAs(t, "g/early/1.0.1", disk)
}

func TestNothingIsReadBackWithoutScrubs(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a"}, nil, "checks: {period: 0s}\n")
	disk := buildOnDamagedBase(t, s.user, s.store("a"), t.TempDir(), "i", 1)
	if said := s.says(t, "publish "+disk+" g/i/1.0.1", 0); strings.Contains(said.err, "repair") {
		t.Errorf("the version was read back: %s", said.err)
	}
}
