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

// The leaves of a full 1 TiB disk take over 2 GB, which exceeds the memory goal. They are therefore generated on
// demand, as if read from a store.
const (
	fullSize    = 1 << 40
	differences = 16
	frameChunks = 25 // of 20 KiB: 512 KB, as a publish makes frames
)

// manifestResult is the cost of comparing two manifests.
type manifestResult struct {
	Leaves      int   `json:"leaves"`
	Chunks      int64 `json:"chunks"`
	Differences int   `json:"differences"`
	NodesRead   int   `json:"nodesRead"`
	NodeBytes   int64 `json:"nodeBytes"`

	Cost measure.Cost `json:"cost"`
}

// leafID identifies the leaf that a tree node represents.
type leafID struct {
	release, span int64
	table         bool
}

// generated holds the manifests and frame tables of two releases. It generates a leaf on every read.
type generated struct {
	inner  map[chunk.ID][]byte
	leaves map[chunk.ID]leafID
	spans  [][2]manifest.SpanRef // of the newest release: the leaves of manifest and table
	length uint32                // of every chunk but a span's last
	read   int
	bytes  int64
}

// differs reports whether a span's leaves differ between the releases.
func differs(at int64) bool {
	return at%(fullSize/int64(chunk.DefaultParams().Span)/differences) == 0
}

// leaf returns the manifest leaf of a span in a release. differences is the number of spans that differ.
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

// frames returns the frame table leaf for a manifest leaf.
func frames(l *manifest.Leaf) *manifest.TableLeaf {
	t := &manifest.TableLeaf{}
	for refs := range slices.Chunk(l.Distinct(), frameChunks) {
		f := manifest.Frame{ID: refs[0].ID, Chunks: refs}
		f.Stored = uint32(f.Plain() / 2)
		t.Frames = append(t.Frames, f)
	}
	return t
}

// encode returns the encoded manifest leaf or frame table leaf. Each is a single node here.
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
		g.leaves[refs[i].ID] = leafID{release, at, i == 1}
	}
	return refs, nil
}

// build builds both trees of a release and stores their inner nodes. It reuses unchanged leaves of the previous
// release.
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

// compareManifests builds two releases. It reads the parts of the second that a replication reads when the target has
// the first.
func compareManifests(ctx context.Context) (manifestResult, error) {
	g := &generated{inner: map[chunk.ID][]byte{}, leaves: map[chunk.ID]leafID{}, length: chunk.DefaultParams().Average,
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

// manifests runs the comparison in a child process and measures its memory.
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
