package pull

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"

	"loggia/transfer/chunk"
	"loggia/transfer/known"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
)

// partNode is a node that also sends parts of its manifest. It sends an outline even for a small disk.
type partNode struct {
	*node
	spans       []int64 // whose leaves were requested
	alterLeaves func(list) list
}

func (n *partNode) Outline(ctx context.Context, _ int64, read func(NodeReader) error) error {
	var l list
	if err := serve.Outline(ctx, n.view, n.root, 1, &l); err != nil {
		return err
	}
	return read(&l)
}

func (n *partNode) Leaves(ctx context.Context, spans []int64, read func(NodeReader) error) error {
	n.spans = append(n.spans, spans...)
	var l list
	if err := serve.Leaves(ctx, n.view, n.root, spans, &l); err != nil {
		return err
	}
	if n.alterLeaves != nil {
		l = n.alterLeaves(l)
	}
	return read(&l)
}

// corruptNodes is a cached manifest whose nodes all differ from their digests.
type corruptNodes struct{ *known.Manifest }

func (corruptNodes) Node(context.Context, chunk.ID) ([]byte, error) { return []byte("corrupt"), nil }

func TestSeededPullFetchesOnlyLackingLeaves(t *testing.T) {
	const spans = leavesPerRequest + 3
	old := make(servetest.Disk, spans<<20)
	random := servetest.Random(t)
	var all []int64
	for span := range int64(spans) {
		for i := range int64(100) {
			old[span<<20+i] = byte(random.Uint32())
		}
		all = append(all, span)
	}
	first := rigOf(t, old, servetest.Params())
	base := remembered(t, first)
	disk := servetest.Disk(bytes.Clone(old))
	disk[2<<20]++
	disk[(spans-1)<<20]++
	second := &rig{g: first.g, disk: disk, d: first.g.Publish(disk, servetest.Params(), first.d.Root)}

	for name, tc := range map[string]struct {
		known KnownChunks
		want  []int64
	}{
		"intact cache":  {base, []int64{2, spans - 1}},
		"corrupt cache": {corruptNodes{base}, all},
		"no cache":      {nil, []int64{2, spans - 1}},
	} {
		t.Run(name, func(t *testing.T) {
			g := second.sub(t)
			src := &partNode{node: newNode(g.g, g.d)}
			nodes := known.NewRecorder()
			o := g.options()
			o.Seed, o.Known, o.Nodes = old, tc.known, nodes.Put
			p, err := Run(t.Context(), src, o)
			if err != nil {
				t.Fatal(err)
			}
			g.check()
			if !slices.Equal(src.spans, tc.want) || p.Manifest == 0 {
				t.Errorf("fetched the leaves %v in %d bytes, want %v", src.spans, p.Manifest, tc.want)
			}
			cached(t, nodes, g.d) // the next pull needs the leaves that were not fetched, too
		})
	}

	for name, alter := range map[string]func(list) list{
		"swapped": func(l list) list { return list{l[1], l[0]} },
		"extra":   func(l list) list { return append(l, l[0]) },
	} {
		t.Run(name+" leaves", func(t *testing.T) {
			g := second.sub(t)
			o := g.options()
			o.Seed, o.Known = old, base
			_, err := Run(t.Context(), &partNode{node: newNode(g.g, g.d), alterLeaves: alter}, o)
			if !errors.Is(err, ErrVerification) {
				t.Errorf("got %v, want a verification error", err)
			}
		})
	}
}
