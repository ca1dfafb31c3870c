package hostfs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestUnlinkedFileStaysUsableAfterFlush(t *testing.T) {
	dir := t.TempDir()
	f, err := CreateUnlinked(dir, "spool-")
	if err != nil {
		t.Fatal(err)
	}
	_, writeErr := f.WriteString("data")
	flushErr, got := Flush(f), make([]byte, 4)
	_, readErr := f.ReadAt(got, 0)
	if err := errors.Join(writeErr, flushErr, readErr, f.Close()); err != nil || string(got) != "data" {
		t.Errorf("read %q: %v", got, err)
	}
	if files, _ := os.ReadDir(dir); len(files) > 0 {
		t.Errorf("%s remains", files[0].Name())
	}
}

func TestMissingDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "unmounted")
	_, createErr := CreateUnlinked(dir, "spool-")
	if _, err := SpaceOf(dir); !errors.Is(err, os.ErrNotExist) || !errors.Is(createErr, os.ErrNotExist) {
		t.Errorf("SpaceOf: %v; CreateUnlinked: %v", err, createErr)
	}
}

func TestSizeOfASparseFile(t *testing.T) {
	f, err := CreateUnlinked(t.TempDir(), "spool-")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	MakeSparse(f)
	if err := errors.Join(f.Truncate(1<<20), Sync(f)); err != nil {
		t.Fatal(err)
	}
	if size, err := Size(f); err != nil || size != 1<<20 {
		t.Errorf("got %d, %v", size, err)
	}
}
