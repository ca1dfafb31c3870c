package intake

import (
	"testing"

	"loggia/testing/harness/seeded"
)

func TestResultSaysWhetherStoredDataIsReused(t *testing.T) {
	g, r := newRegion(t), seeded.Rand(t)
	one := scaledDisk(r, 1<<20, 1<<20)
	first, _ := g.publish(one)
	unrelated, _ := g.publish(scaledDisk(r, 1<<20, 1<<20), first.Root)
	if first.Reused || unrelated.Reused {
		t.Errorf("disks that were sent in full: got %t and %t", first.Reused, unrelated.Reused)
	}
	next, _ := g.publish(changed(r, one, 1), first.Root)
	sameTree, _ := g.publish(one)
	if !next.Reused || !sameTree.Reused {
		t.Errorf("got %t for a disk that reuses chunks, and %t for one that reuses tree nodes", next.Reused, sameTree.Reused)
	}
}
