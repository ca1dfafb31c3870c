package collect_test

import (
	"testing"

	"loggia/testing/harness/faults"
	"loggia/testing/harness/fileio"
	"loggia/transfer/serve/servetest"
)

func TestDefragmentationIsLinear(t *testing.T) {
	var requests []int
	fileio.Linear(t, 2, func(spans int) fileio.Reads {
		store := faults.New(servetest.Memory())
		g := agedModels(t, store, spans*1024)
		before := store.Calls(faults.Any)
		reads := fileio.Count(t, func() {
			if r := g.mustCollect(); r.Defragmented == 0 {
				t.Errorf("%+v", r)
			}
		})
		requests = append(requests, store.Calls(faults.Any)-before)
		return reads
	})
	if requests[1] > 4*requests[0] {
		t.Errorf("%v requests", requests)
	}
}
