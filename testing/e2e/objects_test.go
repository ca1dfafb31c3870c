package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "loggia/api/v1"
)

// objects returns the files in a store's directory, by path.
func objects(t *testing.T, store string) (files map[string]int64, bytes int64) {
	t.Helper()
	files = map[string]int64{}
	err := filepath.WalkDir(filepath.Join(store, "objects"), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == "catalog" { // it changes in the background
			return fs.SkipDir
		}
		if errors.Is(err, fs.ErrNotExist) || err == nil && d.IsDir() { // it may be deleted during the walk
			return nil
		}
		if err != nil {
			return err
		}
		info, err := d.Info()
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err == nil:
			files[path] = info.Size()
			bytes += info.Size()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files, bytes
}

// check verifies a region and returns the findings. code is the expected exit code.
func check(t *testing.T, u user, code int, args ...string) (counts map[string]int, all []v1.CheckEvent) {
	t.Helper()
	type checked struct {
		Findings []v1.CheckEvent `json:"findings"`
		Counts   map[string]int  `json:"counts"`
	}
	var r result
	eventually(t, "a scrub that no sweep overtakes", func() error { // the tests' grace periods are shorter than a scrub
		r = u.run(t, append([]string{"verify", "--output", "json"}, args...)...)
		if strings.Contains(r.err, "garbage collection changed the repository") {
			return errors.New(r.err)
		}
		return nil
	})
	if r.code != code {
		t.Fatalf("verify %v: exit %d, want %d\n%s%s", args, r.code, code, r.out, r.err)
	}
	var v checked
	if err := json.Unmarshal([]byte(r.out), &v); err != nil {
		t.Fatalf("verify %v: %v\n%s", args, err, r.out)
	}
	return v.Counts, v.Findings
}

// sample returns some bytes of a disk. Where image writes random data, an unencrypted pack has them verbatim.
func sample(t *testing.T, disk string, offset int64) []byte {
	t.Helper()
	return contents(t, disk)[offset:][:32]
}

// holders returns the objects under a store's directory that contain data, with its offset.
func holders(t *testing.T, store string, data []byte) map[string]int64 {
	t.Helper()
	found := map[string]int64{}
	files, _ := objects(t, store)
	for path := range files {
		object, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // garbage collection may be running
			t.Fatal(err)
		}
		if at := bytes.Index(object, data); at >= 0 {
			found[path] = int64(at)
		}
	}
	return found
}

// corrupt overwrites a store's only copy of data.
func corrupt(t *testing.T, store string, data []byte) {
	t.Helper()
	found := holders(t, store, data)
	if len(found) != 1 {
		t.Fatalf("the data is in %v, want one pack", found)
	}
	for path, at := range found {
		edit(t, path, at, []byte("damage"))
	}
}

// pullsAs pulls a version with an empty cache, and compares it with a file.
func (u user) pullsAs(t *testing.T, version, want string) {
	t.Helper()
	out := filepath.Join(t.TempDir(), "out")
	u.with("XDG_CACHE_HOME="+t.TempDir()).ok(t, "pull", version, "-o", out)
	same(t, out, want)
}
