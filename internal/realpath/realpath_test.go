//go:build unix

package realpath

import (
	"errors"
	"os"
	"testing"
)

func TestWithin(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Mkdir("dir", 0o700), os.Symlink("dir", "into"), os.Symlink("..", "dir/out")); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{"dir": true, "dir/a/b": true, "into/a": true, "dir2": false, "dir/out/a": false, ".": false} {
		if Within(path, "dir") != want || Within(path, "into") != want {
			t.Errorf("%s: want %t", path, want)
		}
	}
}
