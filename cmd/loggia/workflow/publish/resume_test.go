package publish

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"loggia/agent/localimage"
	"loggia/gallery"
)

// A reproducible build can replace a file with another of the same name, size and modification time. The new file must
// not resume the upload of the old one.
func TestReplacedFileDoesNotResume(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	path := filepath.Join(t.TempDir(), "disk.raw")
	id := func(text string) string {
		t.Helper()
		if text != "" {
			if err := os.WriteFile(path+".new", []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			at := time.Unix(1, 0)
			if err := os.Chtimes(path+".new", at, at); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(path+".new", path); err != nil {
				t.Fatal(err)
			}
		}
		disk, err := localimage.OpenBlob(path)
		if err != nil {
			t.Fatal(err)
		}
		defer disk.Close()
		got, err := uploadID(Source{LUN: gallery.LUNOS, Path: path, Disk: disk}, "g/i/1.0.0", false)
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	first := id("one")
	if again := id(""); again != first {
		t.Errorf("the same file has the ids %s and %s", first, again)
	}
	if second := id("two"); second == first {
		t.Error("other bytes have the id of the former ones")
	}
}

func TestUploadIDWithoutAStateDirectory(t *testing.T) {
	blocked := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(blocked, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("XDG_STATE_HOME", blocked)
	id, unsaved := uploadID(Source{Remote: &RemoteDisk{Identity: "disk"}}, "g/i/1.0.0", false)
	if id == "" || unsaved == nil {
		t.Errorf("got %q, %v; want an id, and why it was not saved", id, unsaved)
	}
}

func TestParallelJobsDoNotShareAnUpload(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	start := func() (id string, release func()) {
		sources, release := reserveUploads([]Source{{Remote: &RemoteDisk{Identity: "disk"}}}, "g/i/1.0.0")
		id, err := uploadID(sources[0], "g/i/1.0.0", false)
		if err != nil {
			t.Fatal(err)
		}
		return id, release
	}
	first, endFirst := start()
	second, endSecond := start()
	endSecond()
	endFirst()
	resumed, end := start()
	end()
	if second == first || resumed != first {
		t.Errorf("the first job has the upload %s, one beside it %s, and a later one %s", first, second, resumed)
	}
}
