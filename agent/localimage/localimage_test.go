package localimage

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/diskformat"
	"loggia/transfer/image"
)

var content = bytes.Repeat([]byte{0, 1, 2, 250}, 16<<10)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, data []byte) string {
	path := filepath.Join(t.TempDir(), "disk")
	must(t, os.WriteFile(path, data, 0o600))
	return path
}

// openOne opens the only disk of an image and checks its content.
func openOne(t *testing.T, path string, o image.Options) Disk {
	t.Helper()
	disks, err := Open(t.Context(), path, o)
	must(t, err)
	d, err := Select(disks, "")
	must(t, err)
	t.Cleanup(func() { must(t, d.Close()) })
	if got, err := io.ReadAll(io.NewSectionReader(d, 0, d.Size())); err != nil || !bytes.Equal(got, content) {
		t.Fatalf("read %d other bytes: %v", len(got), err)
	}
	return d
}

func TestChangedFileIsNoticed(t *testing.T) {
	path := writeFile(t, content)
	blob, err := OpenBlob(path)
	must(t, err)
	defer blob.Close()
	disk := openOne(t, path, image.Options{})
	must(t, errors.Join(disk.Check(), blob.Check()))
	must(t, os.Truncate(path, 512))
	if disk.Check() == nil || blob.Check() == nil {
		t.Errorf("disk: %v; blob: %v", disk.Check(), blob.Check())
	}
	if _, err := OpenBlob(path + ".absent"); !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), path) {
		t.Errorf("a missing file: %v", err)
	}
}

func TestOnlyPlainFilesHaveACacheKey(t *testing.T) {
	path := writeFile(t, content)
	if d := openOne(t, path, image.Options{}); d.CacheKey() != d.Stamp() || d.Stamp().Size != int64(len(content)) {
		t.Errorf("a plain file has the key %+v", d.CacheKey())
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	must(t, w.WriteHeader(&tar.Header{Name: "disk.raw", Size: int64(len(content))}))
	_, err := w.Write(content)
	must(t, errors.Join(err, w.Close()))

	for name, d := range map[string]Disk{
		"--as-is": openOne(t, path, image.Options{AsIs: true}),
		"member":  openOne(t, writeFile(t, archive.Bytes()), image.Options{}),
	} {
		if d.CacheKey() != (diskformat.Stamp{}) || KnownChunks(d.CacheKey()) != nil {
			t.Errorf("%s has the key %+v", name, d.CacheKey())
		}
	}
}

func TestSelectByLUN(t *testing.T) {
	disks := []Disk{{Member: "system"}, {Member: "first"}, {Member: "second"}}
	for which, want := range map[string]string{"os": "system", "0": "first", "1": "second"} {
		if d, err := Select(disks, which); err != nil || d.Member != want {
			t.Errorf("%s: got %q, %v", which, d.Member, err)
		}
	}
}
