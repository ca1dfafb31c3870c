package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"

	"loggia/internal/digest"
	"loggia/testing/bench/measure"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// A full disk of 1 TiB has more leaves, over 2 GB of them, than may be in memory: they are generated
// when they are asked for, as a store would read them.
const (
	fullSize    = 1 << 40
	differences = 16
	frameChunks = 25 // of 20 KiB: 512 KB, as a publish makes frames
)

// manifestResult is what comparing two of them took.
type manifestResult struct {
	Leaves      int   `json:"leaves"`
	Chunks      int64 `json:"chunks"`
	Differences int   `json:"differences"`
	NodesRead   int   `json:"nodesRead"`
	NodeBytes   int64 `json:"nodeBytes"`

	Cost measure.Cost `json:"cost"`
}

// place is whose leaf a node is.
type place struct {
	release, span int64
	table         bool
}

// generated is the manifests and frame tables of two releases, whose leaves are made anew at each reading.
type generated struct {
	inner  map[chunk.ID][]byte
	leaves map[chunk.ID]place
	spans  [][2]manifest.SpanRef // of the newest release: the leaves of manifest and table
	length uint32                // of every chunk but a span's last
	read   int
	bytes  int64
}

// differs says whether a span has other leaves in each release.
func differs(at int64) bool {
	return at%(fullSize/int64(chunk.DefaultParams().Span)/differences) == 0
}

// leaf is that of a span in a release, where differences spans differ.
func (g *generated) leaf(release, at int64) *manifest.Leaf {
	p := chunk.DefaultParams()
	var seed [24]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(at))
	if differs(at) {
		binary.LittleEndian.PutUint64(seed[8:], uint64(release))
	}
	l := &manifest.Leaf{}
	for off := uint64(0); off < p.Span; off += uint64(g.length) {
		binary.LittleEndian.PutUint64(seed[16:], off)
		l.AddChunk(chunk.Ref{ID: digest.Of(seed[:]), Length: uint32(min(uint64(g.length), p.Span-off))})
	}
	return l
}

// frames is the table's leaf for one of the manifest.
func frames(l *manifest.Leaf) *manifest.TableLeaf {
	t := &manifest.TableLeaf{}
	for refs := range slices.Chunk(l.Distinct(), frameChunks) {
		f := manifest.Frame{ID: refs[0].ID, Chunks: refs}
		f.Stored = uint32(f.Plain() / 2)
		t.Frames = append(t.Frames, f)
	}
	return t
}

// encode returns the node of a leaf, or of the table's there, which is one node here.
func encode(l *manifest.Leaf, t *manifest.TableLeaf, table bool) ([]byte, error) {
	if table {
		node, _, err := t.Encode(l)
		return node, err
	}
	return l.Encode(chunk.DefaultParams(), int64(chunk.DefaultParams().Span))
}

// Node implements manifest.Getter.
func (g *generated) Node(_ context.Context, id chunk.ID) ([]byte, error) {
	node, ok := g.inner[id]
	if !ok {
		at, ok := g.leaves[id]
		if !ok {
			return nil, fmt.Errorf("no node %s", id)
		}
		l := g.leaf(at.release, at.span)
		var err error
		if node, err = encode(l, frames(l), at.table); err != nil {
			return nil, err
		}
	}
	g.read++
	g.bytes += int64(len(node))
	return node, nil
}

// keep is a manifest.PutFunc for inner nodes.
func (g *generated) keep(_ context.Context, id chunk.ID, node []byte) error {
	g.inner[id] = bytes.Clone(node)
	return nil
}

// refs makes the leaves of a span in both trees.
func (g *generated) refs(release, at int64) (refs [2]manifest.SpanRef, err error) {
	l := g.leaf(release, at)
	t := frames(l)
	for i, sums := range []manifest.Sums{l.Sums(), t.Sums()} {
		node, err := encode(l, t, i == 1)
		if err != nil {
			return refs, err
		}
		refs[i] = manifest.SpanRef{Span: at, ID: digest.Of(node), Sums: sums}
		g.leaves[refs[i].ID] = place{release, at, i == 1}
	}
	return refs, nil
}

// build makes both trees of a release and keeps their inner nodes. Leaves of the release before are taken over where they are equal.
func (g *generated) build(ctx context.Context, release int64) (pair manifest.Pair, err error) {
	p := chunk.DefaultParams()
	b, err := manifest.NewBuilder(p, fullSize, g.keep)
	if err != nil {
		return pair, err
	}
	for at := range g.spans {
		if release == 1 || differs(int64(at)) {
			if g.spans[at], err = g.refs(release, int64(at)); err != nil {
				return pair, err
			}
		}
		if err := b.AddRef(g.spans[at][0]); err != nil {
			return pair, err
		}
	}
	if pair.Root, err = b.Finish(ctx); err != nil {
		return pair, err
	}
	t := manifest.NewTableBuilder(pair.Root, g.keep)
	for _, refs := range g.spans {
		if err := t.AddRef(refs[1]); err != nil {
			return pair, err
		}
	}
	pair.Table, err = t.Finish(ctx)
	return pair, err
}

// compareManifests builds two releases, and reads of the second what a copy reads where the first is there.
func compareManifests(ctx context.Context) (manifestResult, error) {
	g := &generated{inner: map[chunk.ID][]byte{}, leaves: map[chunk.ID]place{}, length: chunk.DefaultParams().Average,
		spans: make([][2]manifest.SpanRef, fullSize/chunk.DefaultParams().Span)}
	var pairs [2]manifest.Pair
	for i := range pairs {
		var err error
		if pairs[i], err = g.build(ctx, int64(i+1)); err != nil {
			return manifestResult{}, err
		}
	}
	r := manifestResult{Leaves: len(g.spans), Chunks: pairs[0].Root.Chunks}
	err := manifest.TableDiff(ctx, g, pairs[0], pairs[1], func(leaf, table manifest.SpanRef) error {
		r.Differences++
		l, err := manifest.ReadLeaf(ctx, g, pairs[1].Root, leaf)
		if err != nil {
			return err
		}
		_, err = manifest.ReadTableLeaf(ctx, g, table, l.Numbered())
		return err
	}, func(int64, int64, manifest.Sums) {})
	r.NodesRead, r.NodeBytes = g.read, g.bytes
	return r, err
}

// manifests compares in a process of its own, whose memory is measured.
func (b *bench) manifests(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, self, "-manifest")
	out, in, err := os.Pipe()
	if err != nil {
		return err
	}
	defer out.Close()
	cmd.Stdout = in
	cost, err := measure.Probe{}.Run(ctx, cmd)
	in.Close()
	if err != nil {
		return fmt.Errorf("compare manifests: %w", err)
	}
	b.Manifest = &manifestResult{}
	if err := json.NewDecoder(out).Decode(b.Manifest); err != nil {
		return fmt.Errorf("compare manifests: %w", err)
	}
	b.Manifest.Cost = cost
	return nil
}
