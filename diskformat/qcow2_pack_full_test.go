//go:build full

package diskformat

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"loggia/testing/harness/seeded"
)

// TestPackQCOW2 verifies written images with qemu-img and with this package's reader.
func TestPackQCOW2(t *testing.T) {
	rnd, dir, c := seeded.Rand(t), t.TempDir(), newEncoder(t)
	for _, size := range []int64{512, 64 << 10, 9<<20 + 5*512, 70 << 20} {
		raw, image := filepath.Join(dir, "raw"), filepath.Join(dir, "image")
		disk := writeRaw(t, rnd, raw, size)
		src, err := OpenBlob(raw)
		if err != nil {
			t.Fatal(err)
		}
		defer src.Close()
		f, err := os.Create(image)
		if err != nil {
			t.Fatal(err)
		}
		n, err := PackQCOW2(t.Context(), f, src, c, 2)
		if err := errors.Join(err, f.Truncate(n), f.Close()); err != nil {
			t.Fatal(err)
		}
		checkWritten(t, "qcow2", raw, image)
		d, err := Open(image, Options{Zstd: newZstd(t)})
		if err != nil {
			t.Fatal(err)
		}
		compareDisk(t, rnd, d, disk)
		d.Close()
	}
}

// TestPackLarge: a disk of many L2 tables.
func TestPackLarge(t *testing.T) {
	image := filepath.Join(t.TempDir(), "image")
	f, err := os.Create(image)
	if err != nil {
		t.Fatal(err)
	}
	src := far{20 << 30}
	n, err := PackQCOW2(t.Context(), f, src, newEncoder(t), 2)
	if err := errors.Join(err, f.Truncate(n), f.Close()); err != nil {
		t.Fatal(err)
	}
	if out := qemuImg(t, "check", "-f", "qcow2", image); !bytes.Contains(out, []byte("No errors were found")) {
		t.Errorf("qemu-img check: %s", out)
	}
	d, err := Open(image, Options{Zstd: newZstd(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	got, want := make([]byte, 4096), make([]byte, 4096)
	for off := int64(0); off < src.size; off += 32 << 20 {
		src.ReadAt(want, off)
		if _, err := d.ReadAt(got, off); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("at %d: %v", off, err)
		}
	}
}

// Reference counts must be correct across region boundaries.
func TestPackRegions(t *testing.T) {
	image := filepath.Join(t.TempDir(), "image")
	f, err := os.Create(image)
	if err != nil {
		t.Fatal(err)
	}
	p, err := newQCOW2Packer(f, 10<<30)
	if err != nil {
		t.Fatal(err)
	}
	frame, _ := newEncoder(t).Compress(nil, bytes.Repeat([]byte("text"), writeCluster/4))
	for i := range int64(3) { // near the end of each region, packed and plain
		if err := p.add(i*writeL2, frame, true); err != nil {
			t.Fatal(err)
		}
		p.next, p.room, p.end = (i+1)*writeRegion-2*writeCluster, 0, 0
		for k := range int64(6) {
			b, packed := frame, k%2 == 0
			if !packed {
				b = bytes.Repeat([]byte{byte(k)}, writeCluster)
			}
			if err := p.add(i*writeL2+1+k, b, packed); err != nil {
				t.Fatal(err)
			}
		}
	}
	n, err := p.finish()
	if err := errors.Join(err, f.Truncate(n), f.Close()); err != nil {
		t.Fatal(err)
	}
	if out := qemuImg(t, "check", "-f", "qcow2", image); !bytes.Contains(out, []byte("No errors were found")) {
		t.Errorf("qemu-img check: %s", out)
	}
	d, err := Open(image, Options{Zstd: newZstd(t)})
	if err != nil {
		t.Fatal(err)
	}
	d.Close()
}
