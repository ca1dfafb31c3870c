//go:build realimages

package diskformat

import (
	"os"
	"path/filepath"
	"testing"
)

// TestRealImages compares images of one real disk in the directory LOGGIA_IMAGES.
func TestRealImages(t *testing.T) {
	dir := os.Getenv("LOGGIA_IMAGES")
	if dir == "" {
		t.Fatal("set LOGGIA_IMAGES to a directory made by scripts/images.sh DIR v1 qcow2 vhd")
	}
	z := newZstd(t)
	for _, name := range []string{"v1.qcow2", "v1c.qcow2", "v1.vhd"} {
		want, err := Open(filepath.Join(dir, "v1.raw"), Options{Format: Raw})
		if err != nil {
			t.Fatal(err)
		}
		defer want.Close()
		got, err := Open(filepath.Join(dir, name), Options{Zstd: z})
		if err != nil {
			t.Fatal(err)
		}
		defer got.Close()
		if got.Size() != want.Size() {
			t.Fatalf("%s: size %d, want %d", name, got.Size(), want.Size())
		}
		a, b := make([]byte, 1<<20), make([]byte, 1<<20)
		for off := int64(0); off < want.Size(); off += int64(len(a)) {
			n, errA := got.ReadAt(a, off)
			m, errB := want.ReadAt(b, off)
			if n != m || n == 0 || errA != errB {
				t.Fatalf("%s: at %d: %d bytes, %v; want %d, %v", name, off, n, errA, m, errB)
			}
			sameBytes(t, off, a[:n], b[:n])
		}
	}
}
