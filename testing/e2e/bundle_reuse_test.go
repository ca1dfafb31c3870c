package e2e

import (
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	v1 "loggia/api/v1"
)

// newPackBytes returns the size of the packs that run adds to a filesystem store.
func newPackBytes(t *testing.T, store string, run func()) (total int64) {
	t.Helper()
	packs := func() map[string]int64 {
		sizes := map[string]int64{}
		_ = filepath.WalkDir(store, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() || !strings.Contains(filepath.ToSlash(path), "/p/") {
				return nil // an error means that a temporary file is gone
			}
			if info, err := entry.Info(); err == nil {
				sizes[path] = info.Size()
			}
			return nil
		})
		return sizes
	}
	before := packs()
	run()
	for path, size := range packs() {
		if _, old := before[path]; !old {
			total += size
		}
	}
	return total
}

func TestBundleImportReusesWhatTheCallerMayRead(t *testing.T) {
	t.Parallel()
	s, dir := startServersWith(t, []string{"a"}, nil, ""), t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	old := image(t, at("old"), 8, 1)
	next := changed(t, old, at("next"), 2) // in 1 MiB of noise
	s.ok(t, "publish", old, "g/old/1.0.0")
	s.ok(t, "publish", next, "g/next/1.0.0")
	s.ok(t, "bundle", "create", "g/next/1.0.0", "-o", at("full"))
	s.ok(t, "bundle", "create", "g/next/1.0.0", "--base", "g/old/1.0.0", "-o", at("update"))
	imports := func(u user, least, most int64, name string, args ...string) {
		t.Helper()
		grown := newPackBytes(t, s.store("a"), func() { u.ok(t, append([]string{"bundle", "import", args[0], name}, args[1:]...)...) })
		if grown < least || grown > most {
			t.Errorf("%s added %d bytes to the store, want %d to %d", name, grown, least, most)
		}
		s.pullsAs(t, name, next)
	}
	imports(s.user, 0, mib/2, "g/full/1.0.0", at("full"))
	imports(s.user, 0, mib/2, "g/update/1.0.0", at("update"))

	// The base is in another encryption domain, so its data is read and sent.
	s.ok(t, "encryption-set", "create", "set")
	imports(s.user, 4*mib, 6*mib, "g/secret/1.0.0", at("update"), "--encryption-set", "set")

	// A job that may not read the base cannot use it, and one that may read only the base sends the rest.
	s.ok(t, "image", "create", "g/job")
	scope := func(name string) string { return read[v1.Image](t, s.user, "image", "show", name).ID }
	principal, job := s.join(t, "job")
	s.ok(t, "acl", "role", "assign", "Image Publisher", principal.ID, "--scope", scope("g/job"))
	job.fails(t, 3, []string{"needs its base"}, "bundle", "import", at("update"), "g/job/1.0.0")
	s.ok(t, "acl", "role", "assign", "Reader", principal.ID, "--scope", scope("g/old"))
	imports(job, mib, 2*mib, "g/job/1.0.0", at("update"))
}

func TestBundleImportOnADamagedBase(t *testing.T) {
	t.Parallel()
	hq, dir := startDev(t, "hq"), t.TempDir()
	site := startServersWith(t, []string{"a"}, nil, "memory: {read_cache: 0}\nchecks: {bytes: 1KiB, requests: 1}\n")
	at := func(name string) string { return filepath.Join(dir, name) }
	old := image(t, at("old"), 8, 1)
	next := changed(t, old, at("next"), 2)
	hq.ok(t, "publish", old, "g/i/1.0.0")
	hq.ok(t, "publish", next, "g/i/1.0.1")
	hq.ok(t, "bundle", "create", "g/i/1.0.1", "-o", at("full"))
	hq.ok(t, "bundle", "create", "g/i/1.0.1", "--base", "g/i/1.0.0", "-o", at("update"))
	site.ok(t, "publish", old, "g/i/1.0.0")
	corrupt(t, site.store("a"), sample(t, old, mib/2))

	site.fails(t, 9, []string{"without --base"}, "bundle", "import", at("update"))
	site.ok(t, "bundle", "import", at("full"))
	site.pullsAs(t, "g/i/1.0.1", next)
}
