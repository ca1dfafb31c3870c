//go:build full

package collect_test

import (
	"testing"

	"loggia/testing/harness/fileio"
	"loggia/transfer/serve/servetest"
)

// The disk leaves out a fifth of each frame, which is within the tolerance for the data of a single build.
func TestSettledDiskNeedsNoLookupForEachChunk(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	all := servetest.NewModel(1, 66<<10) // too many for a lookup table in memory
	var most servetest.Model
	for i, c := range all {
		if i%5 > 0 {
			most = append(most, c)
		}
	}
	g.model("all", all, true)
	g.model("most", most, true)
	run := func() { g.mustCollect() }
	without := fileio.Count(t, run)
	g.space, g.current = unlimited, []string{"most"}
	if with := fileio.Count(t, run); int(with.Calls-without.Calls) > len(most) {
		t.Errorf("%d chunks take %+v with defragmentation, and %+v without", len(most), with, without)
	}
}
