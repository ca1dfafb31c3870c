package deltas

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/delta"
	"loggia/transfer/manifest"
)

// countedTrees holds tree nodes, and counts how often leaves are read.
type countedTrees struct {
	nodes  map[chunk.ID][]byte
	leaves int
}

func (c *countedTrees) Node(_ context.Context, id chunk.ID) ([]byte, error) {
	if string(c.nodes[id][:4]) == "LgMl" {
		c.leaves++
	}
	return c.nodes[id], nil
}

// add makes a disk that shares no chunk with one of another name.
func (c *countedTrees) add(t *testing.T, name string, spans int64) delta.Disk {
	params := chunk.DefaultParams()
	tree, err := manifest.NewBuilder(params, spans*int64(params.Span), func(_ context.Context, id chunk.ID, node []byte) error {
		c.nodes[id] = slices.Clone(node)
		return nil
	})
	for span := int64(0); span < spans && err == nil; span++ {
		var leaf manifest.Leaf
		leaf.AddChunk(chunk.Ref{ID: digest.Of(fmt.Append(nil, name, span)), Length: params.HoleBlock})
		leaf.AddHole(uint32(params.Span) - params.HoleBlock)
		_, err = tree.AddLeaf(t.Context(), span, &leaf)
	}
	if err != nil {
		t.Fatal(err)
	}
	root, err := tree.Finish(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return delta.Disk{Nodes: c, Root: root}
}

func TestFirstDeltaReadsTheLeavesOfOneWindow(t *testing.T) {
	leavesRead := func(spans int64) int {
		trees := &countedTrees{nodes: map[chunk.ID][]byte{}}
		base, disk := trees.add(t, "base", spans), trees.add(t, "disk", spans)
		windows, err := delta.Windows(t.Context(), base, disk)
		if err == nil {
			_, err = delta.NewIndex(t.Context(), base, disk, windows[0])
		}
		if err != nil {
			t.Fatal(err)
		}
		return trees.leaves
	}
	if small, large := leavesRead(2000), leavesRead(8000); small == 0 || large != small {
		t.Errorf("read %d leaves, and %d for disks of 4 times the size", small, large)
	}
}
