package collect_test

import (
	"testing"

	"loggia/transfer/serve/servetest"
)

// The current disk has 25% of the chunks of an older one. Moving them leaves every old pack just worth compacting, which
// writes 3 times as much again.
func TestSpaceCoversTheCompactionThatDefragmentationCauses(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	g.uncompressed = true
	old := servetest.NewModel(1, 4096)
	var current servetest.Model
	for i := 0; i < len(old); i += 4 {
		current = append(current, old[i])
	}
	g.model("old", old, true)
	g.model("current", current, true)
	g.space, g.current = spare(0), []string{"current"}
	space := g.mustCollect().SpaceWanted

	g.space = spare(space)
	r := g.mustCollect()
	chunkBytes := r.Defragmented / int64(len(current)) // Written would also count the directories, which are large in a model
	if moved := r.Defragmented + r.CompactedChunks*chunkBytes; r.CompactedChunks == 0 || moved > space {
		t.Errorf("it has moved %d bytes, and was granted %d: %+v", moved, space, r)
	}
	g.checkModels()
}

// No extent fits into what one run may add, so several runs rewrite them in pieces.
func TestGrowthIsLimited(t *testing.T) {
	g := agedModels(t, servetest.Memory(), 4096)
	g.uncompressed = true
	g.growth = 0.1
	scattered := g.packChanges(newest)
	for runs := 1; runs == 1 || g.resume > 0; runs++ {
		_, before := g.keys()
		r := g.mustCollect()
		if r.Defragmented > before/10 || runs == 1 && r.Next == 0 || runs > 50 {
			t.Fatalf("run %d, with %d bytes in the store: %+v", runs, before, r)
		}
		g.resume = r.Next
	}
	if after := g.packChanges(newest); after > scattered/3 {
		t.Errorf("%d changes of pack, and then %d", scattered, after)
	}
	g.checkModels()
}
