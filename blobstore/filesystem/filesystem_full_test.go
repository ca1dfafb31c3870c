//go:build full

package filesystem

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"

	"loggia/blobstore"
)

// TestFullFileSystem writes to a real file system that is full: a small tmpfs.
func TestFullFileSystem(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
		t.Fatalf("mount a tmpfs (needs root): %v", err)
	}
	defer unix.Unmount(dir, unix.MNT_DETACH)
	s := openAt(t, dir)
	if err := s.Put(t.Context(), "a", make([]byte, 512<<10)); err != nil {
		t.Fatal(err)
	}
	if err := s.Put(t.Context(), "b/c", make([]byte, 800<<10)); !errors.Is(err, blobstore.ErrFull) {
		t.Fatalf("got %v, want ErrFull", err)
	}
	if _, err := s.Stat(t.Context(), "b/c"); !errors.Is(err, blobstore.ErrNotFound) {
		t.Fatalf("got %v, want ErrNotFound", err)
	}
	c, err := s.Capacity(t.Context())
	if err != nil || !c.Known || c.Total != 1<<20 || c.Free < 400<<10 {
		t.Fatalf("capacity %+v, %v: the failed put left bytes behind", c, err)
	}
}
