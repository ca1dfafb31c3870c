package pages

import (
	"bytes"
	"errors"
	"io"
	"os"
	"testing"

	"loggia/diskformat"
	"loggia/gallery"
)

func TestEmptyDiskReadsAsZeros(t *testing.T) {
	disk, err := new(Store).Open(&gallery.Snapshot{Staging: &gallery.Staging{Size: 1024}})
	if err != nil {
		t.Fatal(err)
	}
	defer disk.Close()
	for offset, want := range map[int64]int{0: 600, 600: 424, 2000: 0} {
		buffer := bytes.Repeat([]byte{1}, 600)
		if n, err := disk.ReadAt(buffer, offset); n != want || (err == io.EOF) != (n < 600) || !allZero(buffer[:n]) {
			t.Errorf("at %d: %d bytes, %v", offset, n, err)
		}
	}
	if start, _, err := disk.NextData(0); start != 1024 || err != nil {
		t.Errorf("data at %d: %v", start, err)
	}
}

func TestIncompleteUploadIsRefused(t *testing.T) {
	s := &Store{Dir: t.TempDir()}
	row := &gallery.Snapshot{UniqueID: "id", Staging: &gallery.Staging{Size: 1024, Upload: true}}
	if _, err := s.Open(row); !errors.Is(err, diskformat.ErrEmpty) {
		t.Errorf("no pages: %v", err)
	}
	if err := os.WriteFile(s.path(row), bytes.Repeat([]byte{1}, 1536), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Open(row); !errors.Is(err, diskformat.ErrFormat) {
		t.Errorf("no VHD footer: %v", err)
	}
}
