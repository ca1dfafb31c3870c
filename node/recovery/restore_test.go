package recovery

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"loggia/gallery"
	"loggia/node/member"
)

// A pod starts once before it can be stopped for a restore, and has no shell to clean up with.
func TestRestoreAcceptsWhatAFailedStartLeft(t *testing.T) {
	dir := member.Dir(t.TempDir())
	if err := errors.Join(dir.Make(), empty(string(dir))); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{filepath.Join(dir.Raft(), "log.db"), dir.TokenFile()} {
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := empty(string(dir)); !errors.Is(err, gallery.ErrConflict) {
			t.Errorf("with %s: %v", path, err)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
}
