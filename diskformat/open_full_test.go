//go:build full

package diskformat

import (
	"bytes"
	"path/filepath"
	"sync"
	"testing"

	"loggia/testing/harness/seeded"
)

// The time to open and scan a disk must depend on its data, not its size.
func TestHugeEmptyDisksOpenQuickly(t *testing.T) {
	for _, options := range []string{"cluster_size=64k", "cluster_size=2M", "extended_l2=on"} {
		path := filepath.Join(t.TempDir(), "image")
		qemuImg(t, "create", "-f", "qcow2", "-o", options, path, "32T")
		d, err := Open(path, Options{})
		if err != nil {
			t.Fatal(err)
		}
		for off, calls := int64(0), 0; off < d.Size(); calls++ {
			start, end, err := d.NextData(off)
			if err != nil || calls > 3 || end-start > falseDataLength {
				t.Fatalf("%s: NextData(%d) = %d, %d, %v, after %d calls", options, off, start, end, err, calls)
			}
			off = end
		}
		d.Close()
	}
}

// TestConcurrentReads reads every kind of cluster from many goroutines through caches that are too
// small.
func TestConcurrentReads(t *testing.T) {
	dir, rnd := t.TempDir(), seeded.Rand(t)
	raw := filepath.Join(dir, "raw")
	want := writeRaw(t, rnd, raw, 12<<20)
	for _, args := range [][]string{
		{"-O", "qcow2", "-c", "-o", "cluster_size=4k"},
		{"-O", "qcow2", "-c", "-o", "cluster_size=2M,compression_type=zstd"},
		{"-O", "vpc", "-o", "force_size=on"},
	} {
		image := filepath.Join(dir, "image")
		qemuImg(t, append(append([]string{"convert", "-f", "raw"}, args...), raw, image)...)
		d, err := Open(image, Options{Zstd: newZstd(t)})
		if err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		for g := range 8 {
			start := rnd.Int64N(d.Size())
			wg.Go(func() {
				p := make([]byte, 100_000+g)
				for i := range int64(50) {
					off := (start + i*int64(len(p))*7) % (d.Size() - int64(len(p)))
					if _, err := d.ReadAt(p, off); err != nil || !bytes.Equal(p, want[off:off+int64(len(p))]) {
						t.Errorf("%v: ReadAt(%d bytes, %d): %v, or other bytes", args, len(p), off, err)
						return
					}
				}
			})
		}
		wg.Wait()
		d.Close()
	}
}
