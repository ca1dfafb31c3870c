package diskformat

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"loggia/testing/harness/seeded"
)

// offsetPattern is a disk whose bytes depend on their offset.
type offsetPattern struct{}

func (offsetPattern) ReadAt(p []byte, off int64) (int, error) {
	for i := range p {
		p[i] = byte(uint64(off+int64(i)) * 0x9e3779b97f4a7c15 >> 56)
	}
	return len(p), nil
}

func TestQCOW2ViewEqualsTheWrittenFile(t *testing.T) {
	const size = 3*writeCovered + 3*SectorSize
	random := rand.New(rand.NewPCG(seeded.Seed(t), 0))
	candidates := []int64{0, 1, 2, 63, 64, writeL2 - 1, writeL2, writeL2 + 9, 3*writeL2 - 1, 3 * writeL2}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for density := range 11 { // from none of the clusters to all
		file, err := os.Create(filepath.Join(t.TempDir(), "written"))
		must(err)
		layout, err := newQCOW2Layout(size)
		must(err)
		var used []int64
		view, err := NewQCOW2View(size, func(add func(at, n int64) error) error {
			for _, cluster := range candidates {
				if at := cluster * writeCluster; random.IntN(10) < density {
					n := min(writeCluster, size-at)
					must(add(at, n))
					used = append(used, at)
					must(layout.Add(at, n))
					off, _, _ := layout.Place(at)
					_, err := io.Copy(io.NewOffsetWriter(file, off), io.NewSectionReader(offsetPattern{}, at, n))
					must(err)
				}
			}
			return nil
		})
		must(err)
		_, err = layout.Finish(file)
		must(err)
		want, err := io.ReadAll(file)
		must(err)
		must(file.Close())
		outline, data := outlineOf(t, size, used)
		for name, reader := range map[string]io.ReaderAt{
			"view":    view.Reader(offsetPattern{}),
			"outline": outline.Reader(offsetPattern{}, data),
		} {
			got := bytes.Repeat([]byte{0xff}, int(view.Size()))
			for off := 0; off < len(got); {
				n, err := reader.ReadAt(got[off:min(len(got), off+1+random.IntN(150_000))], int64(off))
				must(err)
				off += n
			}
			if !bytes.Equal(got, want) || outline.Size() != view.Size() {
				t.Errorf("density %d: the %s (%d bytes) differs from the file (%d bytes)", density, name, len(got), len(want))
			}
		}
	}
}

// outlineOf announces the used clusters of each L2 table at the start of its range.
func outlineOf(t *testing.T, size int64, used []int64) (*QCOW2Outline, DataRanges) {
	outline, err := NewQCOW2Outline(size, func(add func(at, n int64) error) (err error) {
		next := int64(0)
		for _, at := range used {
			next = max(next, at-at%writeCovered)
			err = errors.Join(err, add(next, 1))
			next += writeCluster
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return outline, func(off, n int64, add func(at, n int64) error) (err error) {
		for _, at := range used {
			if at >= off && at < off+n {
				err = errors.Join(err, add(at, 1))
			}
		}
		return err
	}
}

func TestQCOW2OutlineRefusesOtherData(t *testing.T) {
	outline, _ := outlineOf(t, writeCovered, []int64{0, writeCluster})
	for _, used := range [][]int64{nil, {0}, {0, writeCluster, 2 * writeCluster}} {
		_, data := outlineOf(t, writeCovered, used)
		if _, _, err := outline.Locate(2*writeCluster, data); err == nil {
			t.Errorf("data at %v passed for 2 clusters", used)
		}
	}
}
