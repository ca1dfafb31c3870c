package diskformat

import (
	"slices"
	"testing"

	"loggia/testing/harness/seeded"
)

// scannedFile counts the bytes of data that its searches pass, as SEEK_HOLE does.
type scannedFile struct {
	data          []extent
	size, scanned int64
	cache         dataCache
}

func (f *scannedFile) search(off int64) (start, end int64, err error) {
	for _, e := range f.data {
		if e.end > off {
			if end, ok := f.cache.lookup(max(off, e.begin)); ok {
				return max(off, e.begin), end, nil
			}
			f.scanned += e.end - max(off, e.begin)
			return max(off, e.begin), e.end, nil
		}
	}
	return f.size, f.size, nil
}

func TestDataIsScannedAFewTimesInAnyOrder(t *testing.T) {
	const mib = 10_000
	random := seeded.Rand(t).Perm(mib)
	forward := slices.Sorted(slices.Values(random))
	backward := slices.Clone(forward)
	slices.Reverse(backward)
	for name, order := range map[string][]int{"forward": forward, "backward": backward, "random": random} {
		f := scannedFile{size: mib << 20, data: []extent{{begin: 5, end: 9}, {begin: 1 << 28, end: 1 << 32}, {begin: 5 << 30, end: 9 << 30}}}
		reference := scannedFile{size: f.size, data: f.data}
		var holes holeCache
		for _, n := range order {
			off := int64(n) << 20
			start, end, err := holes.nextData(off, func(off int64) (int64, int64, error) { return f.cache.nextData(off, f.search) })
			if wantStart, wantEnd, _ := reference.search(off); err != nil || start != wantStart || end != wantEnd {
				t.Fatalf("%s, at %d: got %d to %d (%v), want %d to %d", name, off, start, end, err, wantStart, wantEnd)
			}
		}
		if f.scanned > 5*f.size {
			t.Errorf("%s: scanned %d times the file", name, f.scanned/f.size)
		}
	}
}

// emptyTable is the mapper of a disk without data, in blocks of 2 MiB.
type emptyTable struct {
	mapper
	lookups int64
}

func (m *emptyTable) run(off int64) (run, error) {
	m.lookups++
	return run{kind: zeros, n: 2<<20 - off%(2<<20)}, nil
}

func TestEmptyTablesAreScannedOnce(t *testing.T) {
	const size = 300 << 30
	var holes holeCache
	table := &emptyTable{}
	for off := int64(0); off < size; off += maxRun {
		if start, end, err := holes.nextRun(table, nil, off, size); err != nil || start < off || end-start > falseDataLength {
			t.Fatalf("at %d: %d to %d, %v", off, start, end, err)
		}
	}
	if blocks := int64(size >> 21); table.lookups > 2*blocks {
		t.Errorf("%d lookups for %d blocks", table.lookups, blocks)
	}
}
