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
