package contexts

import (
	"errors"
	"os"
	"runtime"
	"testing"

	"loggia/gallery"
	"loggia/internal/clierr"
)

func TestLifecycle(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("APPDATA", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	expect := func(got, want error, current string) {
		t.Helper()
		if file, err := Read(); err != nil || !errors.Is(got, want) || file.Current != current {
			t.Fatalf("got %v and the current context %q (%v), want %v and %q", got, file.Current, err, want, current)
		}
	}
	expect(CheckName("../a"), clierr.ErrUsage, "")
	expect(Add("a", Context{Token: "1"}, false), nil, "a")
	expect(Add("a", Context{}, false), gallery.ErrConflict, "a")
	expect(Add("b", Context{}, false), nil, "a")
	expect(Use("missing"), gallery.ErrNotFound, "a")
	expect(Use("b"), nil, "b")
	expect(Remove("b"), nil, "")
	path, _ := filePath()
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(); (err == nil) != (runtime.GOOS == "windows") { // Windows has ACLs instead of modes
		t.Errorf("a file that other users can read: %v", err)
	}
}
