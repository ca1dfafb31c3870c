package scrub_test

import (
	"testing"

	"loggia/testing/harness/faults"
	"loggia/testing/harness/fileio"
	"loggia/transfer/scrub"
	"loggia/transfer/serve/servetest"
)

func TestScrubIsLinear(t *testing.T) {
	const disks, chunks = 4, 2048
	var requests []int64
	reads := fileio.Linear(t, disks, func(n int) fileio.Reads {
		store := faults.New(servetest.Memory())
		g := &harness{Region: servetest.New(t, store), t: t}
		for i := range n {
			if d := g.WriteModel(servetest.NewModel(uint32(i), chunks), nil); i%4 > 0 { // the others are garbage
				g.disks = append(g.disks, d)
			}
		}
		before := store.Calls(faults.Any)
		defer func() { requests = append(requests, int64(store.Calls(faults.Any)-before)) }()
		return fileio.Count(t, func() {
			found, progress, err := g.part(&scrub.Part{To: scrub.End, Reached: func(uint64) error { return nil }})
			if err != nil || len(found) > 0 || 4*progress.ReadPacks != 3*progress.PacksTotal {
				t.Errorf("%v, found %+v, %+v", err, found, progress)
			}
		})
	})
	if requests[1] > 4*requests[0] || reads.Calls > 4*disks*chunks {
		t.Errorf("%v requests, and more reads than chunks: %+v", requests, reads)
	}
}
