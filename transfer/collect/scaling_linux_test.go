package collect_test

import (
	"testing"

	"loggia/testing/harness/faults"
	"loggia/testing/harness/fileio"
	"loggia/transfer/serve/servetest"
)

const modelChunks = 2048

// withModels returns a repository with n disks in segments of their own, of which every fourth is deleted.
func withModels(t *testing.T, n int) (*harness, *faults.Store) {
	store := faults.New(servetest.Memory())
	g := newHarness(t, store)
	for i := range n {
		g.model(version(i), servetest.NewModel(uint32(i), modelChunks), false)
		if i%4 == 0 {
			g.remove(version(i))
		}
	}
	return g, store
}

func TestCollectionIsLinear(t *testing.T) {
	const disks = 4
	var requests []int64
	reads := fileio.Linear(t, disks, func(n int) fileio.Reads {
		g, store := withModels(t, n)
		before := store.Calls(faults.Any)
		reads := fileio.Count(t, func() { g.mustCollect() })
		requests = append(requests, int64(store.Calls(faults.Any)-before))
		return reads
	})
	if requests[1] > 4*requests[0] || reads.Calls > 4*disks*modelChunks {
		t.Errorf("%v requests, and more reads than chunks: %+v", requests, reads)
	}
}

// A publish merges its segment with one that has garbage.
func TestPublishDuringARunCostsOnlyItself(t *testing.T) {
	retry := func(n int) fileio.Reads {
		g, _ := withModels(t, n)
		r, _ := g.begin()
		defer r.Close()
		g.must(r.Survey(t.Context(), g.state()))
		_, err := r.Condemn(t.Context())
		g.must(err)
		g.model("new", servetest.NewModel(100, modelChunks), false)
		g.merge([]int{0, len(g.Live) - 1})
		return fileio.Count(t, func() {
			g.must(r.Renew(t.Context(), g.state()))
			_, err = r.Condemn(t.Context())
			g.must(err)
		})
	}
	if small, large := retry(4), retry(16); 2*large.Calls > 3*small.Calls {
		t.Errorf("%+v beside 4 disks, and %+v beside 16", small, large)
	}
}
