package sample

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/publish"
	"loggia/transfer/serve/servetest"
)

type tree struct {
	nodes sync.Map
	reads int
}

func (t *tree) put(_ context.Context, id chunk.ID, node []byte) error {
	t.nodes.Store(id, slices.Clone(node))
	return nil
}

func (t *tree) Node(_ context.Context, id chunk.ID) ([]byte, error) {
	t.reads++
	node, _ := t.nodes.Load(id)
	return node.([]byte), nil
}

func TestSampleIsFoundInShiftedData(t *testing.T) {
	r := servetest.Random(t)
	disk := servetest.Solid(r, 4<<20)
	var nodes tree
	shifted, err := publish.Root(t.Context(), disk[512:], publish.Options{Nodes: nodes.put})
	if err != nil {
		t.Fatal(err)
	}
	s := Parse(Take(t.Context(), disk).String())
	if found, err := s.FoundIn(t.Context(), &nodes, shifted.Root); err != nil || len(found) < 14 {
		t.Errorf("found %d of %d points: %v", len(found), len(s), err)
	}
	if found, err := Take(t.Context(), servetest.Solid(r, 1<<20)).FoundIn(t.Context(), &nodes, shifted.Root); err != nil || len(found) > 0 {
		t.Errorf("found %d points of other data: %v", len(found), err)
	}
	if s := Take(t.Context(), make(servetest.Disk, 1<<20)); len(s) > 0 {
		t.Errorf("zeros gave %v", s)
	}
}

func TestLargeDiskIsReadNearThePoints(t *testing.T) {
	var nodes tree
	params := chunk.DefaultParams()
	b, err := manifest.NewBuilder(params, 200*int64(params.Span), nodes.put)
	for span := int64(0); span < 200 && err == nil; span++ {
		var leaf manifest.Leaf
		leaf.AddChunk(chunk.Ref{ID: chunk.ID{1, byte(span)}, Length: params.HoleBlock})
		leaf.AddHole(uint32(params.Span) - params.HoleBlock)
		_, err = b.AddLeaf(t.Context(), span, &leaf)
	}
	if err != nil {
		t.Fatal(err)
	}
	root, err := b.Finish(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	found, err := Sample{PointOf(20, chunk.ID{1, 22}), PointOf(180, chunk.ID{1, 179})}.FoundIn(t.Context(), &nodes, root.ID())
	if err != nil || len(found) != 2 || nodes.reads > maxLeaves+2 {
		t.Errorf("found %d points with %d reads: %v", len(found), nodes.reads, err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("1f:00000000000000ab,-1:2,x")
	f.Add(strings.Repeat("1:2,", 100))
	f.Fuzz(func(t *testing.T, text string) {
		if s := Parse(text); len(s) > maxParsed || !slices.Equal(Parse(s.String()), s) {
			t.Errorf("%q gave %v", text, s)
		}
	})
}
