package diskformat

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestOpenRefusesAFIFO(t *testing.T) {
	fifo := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(fifo, Options{}); !errors.Is(err, ErrNotRegular) || !strings.Contains(err.Error(), fifo) {
		t.Errorf("Open: %v", err)
	}
	if _, err := Watch(fifo); !errors.Is(err, ErrNotRegular) {
		t.Errorf("Watch: %v", err)
	}
}

func TestRawHoles(t *testing.T) {
	const size = 1 << 30
	path := write(t, nil)
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
	for _, off := range []int64{1 << 20, size / 2} {
		if _, err := f.WriteAt(bytes.Repeat([]byte{1}, 1<<16), off); err != nil {
			t.Fatal(err)
		}
	}
	d, err := Open(path, Options{Format: Raw})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if data := readByRuns(t, d, make([]byte, size)); data < 2<<16 || data > 2<<20 {
		t.Errorf("%d bytes of data of 128 KiB that were written", data)
	}
}

// A second SEEK_HOLE would find the new end of the file.
func TestTheEndOfLongDataIsSearchedOnce(t *testing.T) {
	path := write(t, bytes.Repeat([]byte{1}, minCachedData))
	d, err := OpenBlob(path)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	for _, off := range []int64{0, 1 << 20} {
		if start, end, err := d.NextData(off); start != off || end != minCachedData || err != nil {
			t.Errorf("at %d: data from %d to %d, %v", off, start, end, err)
		}
		if err := os.Truncate(path, minCachedData/2); err != nil {
			t.Fatal(err)
		}
	}
}
