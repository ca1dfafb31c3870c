package collect_test

import (
	"testing"

	"loggia/testing/harness/badindex"
	"loggia/transfer/collect"
	"loggia/transfer/pack"
	"loggia/transfer/serve/servetest"
)

// A damaged replica may lack chunks, but these only seem to be absent.
func TestWrongEntryDecidesNoDeletion(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	g.publish("one", g.noise(128<<10))
	g.Live[0] = badindex.Replace(t, g.Repo, g.Live[0], pack.Data, badindex.Changes["offset beyond the pack"])
	g.adjust = damagedReplicas
	g.accept = true
	_, err := g.collect()
	wantStop(t, err, collect.ErrUnreadable)
}
