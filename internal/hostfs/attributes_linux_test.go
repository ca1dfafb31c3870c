package hostfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestResetAttributesFollowsNoLink(t *testing.T) {
	dir := t.TempDir()
	file, link := filepath.Join(dir, "file"), filepath.Join(dir, "link")
	if err := errors.Join(os.WriteFile(file, nil, 0o644), os.Chmod(file, 0o644), os.Symlink(file, link)); err != nil {
		t.Fatal(err)
	}
	wantMode := func(want fs.FileMode) {
		t.Helper()
		if info, err := os.Stat(file); err != nil || info.Mode() != want {
			t.Errorf("got %v, %v, want the mode %v", info, err, want)
		}
	}

	for _, path := range []string{link, filepath.Join(dir, "missing", "file")} {
		if ResetAttributes(path) == nil {
			t.Errorf("%s was reset", path)
		}
	}
	wantMode(0o644)

	if err := ResetAttributes(file); err != nil {
		t.Error(err)
	}
	wantMode(0o600)
}
