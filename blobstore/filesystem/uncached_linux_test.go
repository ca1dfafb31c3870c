//go:build full

package filesystem

import (
	"bytes"
	"crypto/rand"
	"io"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"loggia/internal/uncached"
	"loggia/testing/harness/loopfs"
)

// bytesFromDisk returns how much this process has read from block devices.
func bytesFromDisk(t *testing.T) int64 {
	var usage unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return int64(usage.Inblock) * 512
}

func TestUncachedGetReadsTheDisk(t *testing.T) {
	dir, err := os.MkdirTemp("/var/tmp", "loggia-") // /tmp may be in memory
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	checkUncachedGet(t, dir)
}

// With data=journal, ext4 accepts O_DIRECT and still serves the page cache. So does btrfs for a compressed file.
func TestUncachedGetOnFileSystemsThatIgnoreDirectIO(t *testing.T) {
	for kind, option := range map[string]string{"ext4": "data=journal", "btrfs": "compress-force"} {
		t.Run(kind, func(t *testing.T) {
			fs, err := loopfs.New(t.TempDir(), kind, 300<<20)
			if err == nil {
				err = fs.Unmount()
			}
			if err != nil {
				t.Fatal(err)
			}
			if out, err := exec.Command("mount", "-o", "loop,"+option, fs.Image, fs.Dir).CombinedOutput(); err != nil {
				t.Fatalf("mount: %v: %s", err, out)
			}
			t.Cleanup(func() {
				if err := fs.Unmount(); err != nil {
					t.Error(err)
				}
			})
			checkUncachedGet(t, fs.Dir)
		})
	}
}

func checkUncachedGet(t *testing.T, dir string) {
	s, data := openAt(t, dir), make([]byte, 8<<20)
	rand.Read(data)
	for i := range data {
		data[i] &= 0x0f // so that it can be compressed to half its size
	}
	if err := s.Put(t.Context(), "pack", data); err != nil {
		t.Fatal(err)
	}
	const off, n = 1000, 3 << 20
	for range 2 {
		before := bytesFromDisk(t)
		body, err := s.Get(uncached.Require(t.Context()), "pack", off, n)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(body)
		body.Close()
		if err != nil || !bytes.Equal(got, data[off:off+n]) {
			t.Fatalf("got %d bytes, or the wrong ones: %v", len(got), err)
		}
		if read := bytesFromDisk(t) - before; read < n/2 {
			t.Errorf("%d of %d bytes came from the disk", read, n)
		}
	}
}
