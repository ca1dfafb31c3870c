package stores

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"loggia/testing/harness/faults"
	"loggia/testing/harness/fileio"
	"loggia/transfer/chunk"
	"loggia/transfer/serve/servetest"
)

// addSegments enlarges the index, and returns one chunk of each new segment.
func (r *rig) addSegments(t *testing.T, n int) (samples []chunk.ID) {
	region := servetest.In(t, r.store, string(r.row.Key.Domain), r.row.Key.Slot)
	region.Epoch = 1
	for i := range n {
		model := servetest.NewModel(uint32(i), 256)
		region.WriteModel(model, nil)
		samples = append(samples, model[:1].Refs()[0].ID)
	}
	r.row.Segments = Segments(region.Live)
	return samples
}

func (r *rig) read(t *testing.T, segments int, ids ...chunk.ID) *OpenView {
	t.Helper()
	row := r.row
	row.Segments = row.Segments[:segments]
	l, err := r.OpenForReading(t.Context(), &row)
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range ids {
		if _, err := l.Has(id); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

func openFilesBelow(t *testing.T, dir string) (n int) {
	descriptors, err := filepath.Glob("/proc/self/fd/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, descriptor := range descriptors {
		if target, _ := os.Readlink(descriptor); strings.HasPrefix(target, dir) {
			n++
		}
	}
	return n
}

func TestRestartsAndViewsIgnoreTheSizeOfTheIndex(t *testing.T) {
	var firstReads []fileio.Reads
	for _, segments := range []int{40, 160} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			samples := r.addSegments(t, segments)
			first := r.read(t, segments)
			synctest.Wait() // for the lookup table
			first.Release()

			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			r.RepositoryCache = NewRepositoryCache(r.o)
			r.Add(r.row.Key.Store, r.store)
			before := r.store.Calls(faults.Any)
			firstReads = append(firstReads, fileio.Count(t, func() { r.read(t, segments, samples[0]).Release() }))
			if n := r.store.Calls(faults.Any) - before; n > 0 {
				t.Errorf("%d segments: the first lookup after a restart made %d requests", segments, n)
			}

			// Each upload has begun at another state of the index.
			for upload := range 6 {
				defer r.read(t, segments-upload, samples...).Release()
			}
			if n := openFilesBelow(t, r.o.Cache); n == 0 || n > min(segments, 128)+8 {
				t.Errorf("%d segments: 6 views keep %d files open", segments, n)
			}
		})
	}
	if small, large := firstReads[0], firstReads[1]; 2*large.Calls > 3*small.Calls || large.Bytes > 2*small.Bytes {
		t.Errorf("the first lookup after a restart reads %+v of a small index, and %+v of one of 4 times the size", small, large)
	}
}
