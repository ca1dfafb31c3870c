package run

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
	"math"
	"slices"
	"testing"
)

func keepAll(int, Segment) bool { return true }

// The checksums are right, so each case reaches its own check.
func TestOpenRefuses(t *testing.T) {
	good := sample{{1, 2, 3}, {3, 4}}.encode(t, 0)
	if _, err := open(withChecksums(good)); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(footer []byte){
		"another magic":    func(f []byte) { f[3]++ },
		"a newer version":  func(f []byte) { f[4]++ },
		"an older version": func(f []byte) { f[4]-- },
		"more segments":    func(f []byte) { f[12]++ },
		"fewer segments":   func(f []byte) { f[12]-- },
		"more blocks":      func(f []byte) { le.PutUint64(f[16:], blockEntries+1) },
		"fewer blocks":     func(f []byte) { le.PutUint64(f[16:], 0) },
	} {
		b := slices.Clone(good)
		change(b[len(b)-footerSize:])
		if _, err := open(withChecksums(b)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for size := range len(good) {
		if _, err := open(good[:size]); !errors.Is(err, ErrDamaged) {
			t.Fatalf("the first %d bytes: %v", size, err)
		}
	}

	negative := sample{}.encode(t, 0) // -1 entries need no block either
	le.PutUint64(negative[16:], math.MaxUint64)
	le.PutUint32(negative[24:], crc32.Checksum(negative[:24], castagnoli))
	if _, err := open(negative); !errors.Is(err, ErrDamaged) {
		t.Errorf("a negative number of entries: %v", err)
	}
}

func TestRefusesTooManySegments(t *testing.T) {
	var most bytes.Buffer
	if err := Write(&most, make([]Segment, MaxSegments), []Entry{0}); err != nil {
		t.Fatal(err)
	}
	if _, err := open(most.Bytes()); err != nil {
		t.Fatal(err)
	}
	if Write(io.Discard, make([]Segment, MaxSegments+1), nil) == nil {
		t.Error("one more was written")
	}
	b := slices.Insert(most.Bytes(), blockSize, make([]byte, segmentSize)...)
	le.PutUint32(b[len(b)-footerSize+12:], MaxSegments+1)
	if _, err := open(withChecksums(b)); !errors.Is(err, ErrDamaged) {
		t.Errorf("one more was opened: %v", err)
	}
}

type failingFile struct{ err error }

func (f failingFile) ReadAt([]byte, int64) (int, error) { return 0, f.err }
func (f failingFile) Write([]byte) (int, error)         { return 0, f.err }

func TestRefusesABadBlock(t *testing.T) {
	good := sample{{1}}.encode(t, 0)
	unknownSegment := slices.Clone(good)
	unknownSegment[0]++
	errDisk := errors.New("the disk fails")
	for name, c := range map[string]struct {
		file io.ReaderAt
		want error
	}{
		"an unknown segment": {bytes.NewReader(withChecksums(unknownSegment)), ErrDamaged},
		"a wrong checksum":   {bytes.NewReader(unknownSegment), ErrDamaged},
		"truncated":          {bytes.NewReader(good[:blockSize-1]), ErrDamaged},
		"unreadable":         {failingFile{errDisk}, errDisk},
	} {
		intact, _ := open(good)
		r, _ := open(good)
		r.r = c.file
		for i := range 3 { // the second builds the filter
			if _, err := r.Lookup(idOf(1), nil); !errors.Is(err, c.want) {
				t.Errorf("%s: lookup %d gives %v", name, i, err)
			}
		}
		err := Merge(io.Discard, []*Run{intact, r}, keepAll)
		if bad, ok := errors.AsType[*InputError](err); !ok || bad.Input != 1 || !errors.Is(err, c.want) {
			t.Errorf("%s: a merge gives %#v", name, err)
		}
	}
	if _, err := Open(failingFile{errDisk}, footerSize); !errors.Is(err, errDisk) {
		t.Errorf("Open gives %v", err)
	}
	if err := Write(failingFile{errDisk}, nil, nil); !errors.Is(err, errDisk) {
		t.Errorf("Write gives %v", err)
	}
}
