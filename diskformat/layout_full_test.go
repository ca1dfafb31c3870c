//go:build full

package diskformat

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"loggia/testing/harness/seeded"
)

// TestLayouts verifies written images with qemu-img and with this package's readers.
func TestLayouts(t *testing.T) {
	rnd, dir := seeded.Rand(t), t.TempDir()
	for _, o := range []Output{OutputQCOW2, OutputVHD, OutputVHDDynamic, OutputVHDX} {
		for _, size := range []int64{512, 64 << 10, 9<<20 + 5*512, 40 << 20} {
			t.Run(fmt.Sprint(o, size), func(t *testing.T) {
				disk, data := sparseDisk(rnd, size)
				raw, image := filepath.Join(dir, "raw"), filepath.Join(dir, "image")
				if err := os.WriteFile(raw, disk, 0o600); err != nil {
					t.Fatal(err)
				}
				layOut(t, rnd, image, o, disk, data)
				checkWritten(t, o, raw, image)
				d, err := Open(image, Options{})
				if err != nil {
					t.Fatal(err)
				}
				defer d.Close()
				compareDisk(t, rnd, d, disk)
			})
		}
	}
}

// Data that is far apart on a large disk must be stored compactly and read back correctly.
func TestLargeLayouts(t *testing.T) {
	rnd, dir := seeded.Rand(t), t.TempDir()
	for _, test := range []struct {
		o    Output
		size int64
	}{{OutputQCOW2, 32 << 40}, {OutputVHDDynamic, vhdWriteMax}, {OutputVHDX, 2 << 40}} {
		l, err := NewLayout(test.o, test.size, [16]byte{1}, layoutMade)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, string(test.o))
		f, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		places := []int64{0, 511 << 20, 512 << 20, 1 << 40, test.size - 512}
		for i, at := range places {
			if err := l.Add(at, 512); err != nil {
				t.Fatal(err)
			}
			off, _, ok := l.Place(at)
			if !ok {
				t.Fatalf("%s: no place of %d", test.o, at)
			}
			if _, err := f.WriteAt(bytes.Repeat([]byte{byte(i + 1)}, 512), off); err != nil {
				t.Fatal(err)
			}
		}
		if err := l.Add(1<<30, 512); err == nil {
			t.Error("what descends was taken")
		}
		size, err := l.Finish(f)
		if err == nil {
			err = f.Truncate(size)
		}
		if err != nil || size > 24<<20 {
			t.Fatalf("%s: %d bytes, %v", test.o, size, err)
		}
		if test.o == OutputQCOW2 {
			qemuImg(t, "check", "-f", "qcow2", path)
		}
		d, err := Open(path, Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		p := make([]byte, 512)
		for i, at := range places {
			if _, err := d.ReadAt(p, at); err != nil || !bytes.Equal(p, bytes.Repeat([]byte{byte(i + 1)}, 512)) {
				t.Errorf("%s: at %d: %d, %v", test.o, at, p[0], err)
			}
		}
		if _, err := d.ReadAt(p, rnd.Int64N(400<<20)/512*512+4<<20); err != nil || !bytes.Equal(p, make([]byte, 512)) {
			t.Errorf("%s: a hole: %v", test.o, err)
		}
	}
}
