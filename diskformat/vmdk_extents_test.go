package diskformat

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"loggia/testing/harness/seeded"
)

func openExtents(t *testing.T, lines string, content []byte) (Disk, error) {
	d, err := ParseVMDKDescriptor(strings.NewReader("version=1\nCID=1\nparentCID=ffffffff\n" + lines))
	if err != nil {
		return nil, err
	}
	return d.Open(func(name string) (Source, error) {
		if name != filepath.Base(name) || !filepath.IsLocal(name) {
			t.Errorf("asked to open %q", name)
		}
		return bytes.NewReader(content), nil
	}, Options{MaxSize: fuzzDisk})
}

const mixedExtents = "RW 1 FLAT \"a b\" 1\r\nRW 2 ZERO\nRDONLY 2 VMFS \"c\"\n"

func TestVMDKExtents(t *testing.T) {
	rnd, content := seeded.Rand(t), make([]byte, 1024)
	fillRandom(rnd, content)
	d, err := openExtents(t, mixedExtents, content)
	if err != nil {
		t.Fatal(err)
	}
	compareDisk(t, rnd, d, bytes.Join([][]byte{content[512:], make([]byte, 1024), content}, nil))
	for lines, want := range map[string]error{
		`RW 1 FLAT "../a" 0`: ErrExternal, `RW 1 FLAT "/a" 0`: ErrExternal, `RW 2 FLAT "a" 1`: ErrTruncated,
		`RW 1 FLAT "a" -1`: ErrInconsistent, `RW 1 SPARSE "a"`: ErrInconsistent, `RW 1 SESPARSE "a"`: ErrUnsupported,
		"RW 1 FLAT \"a\"\nRW 1 FLAT \"a\"": ErrInconsistent, "RW 99999999999 ZERO": ErrTooLarge, "": ErrInconsistent,
		"encryption.keySafe=\"x\"\nRW 1 VMFS \"a\"": ErrEncrypted,
	} {
		if _, err := openExtents(t, lines, content); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", lines, err, want)
		}
	}
}

func FuzzVMDKExtents(f *testing.F) {
	f.Add(mixedExtents, make([]byte, 1024))
	f.Fuzz(func(t *testing.T, lines string, content []byte) {
		if d, err := openExtents(t, lines, content); err == nil {
			_, _ = d.ReadAt(make([]byte, d.Size()), 0) // a damaged grain is an error, never a panic
		}
	})
}
