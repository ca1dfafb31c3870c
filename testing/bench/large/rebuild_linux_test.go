package main

import (
	"testing"

	"loggia/testing/harness/fileio"
	"loggia/transfer/serve/servetest"
)

// A single lookup reads the index at least 3 times, so the neighboring frames of a base must share theirs.
func TestRebuildSharesItsLookups(t *testing.T) {
	g := servetest.New(t, servetest.Memory())
	base, _ := ingest(t, g, model{seed: 1, spans: 2})
	rebuild := model{seed: 2, base: 1, spans: 2}
	reads := fileio.Count(t, func() { ingest(t, g, rebuild, base) })
	if frames := rebuild.spans * spanFrames; reads.Calls > 2*frames {
		t.Errorf("%d reads for a rebuild of %d frames", reads.Calls, frames)
	}
}
