package publish

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"

	"loggia/internal/digest"
	"loggia/testing/harness/seeded"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// listedDisk knows the leaves of a disk, and counts the reads of it.
type listedDisk struct {
	*memory
	leaves       map[int64][]byte
	reads, bytes atomic.Int64
}

func (d *listedDisk) ReadAt(b []byte, offset int64) (int, error) {
	d.reads.Add(1)
	d.bytes.Add(int64(len(b)))
	return d.memory.ReadAt(b, offset)
}

func (d *listedDisk) Leaf(_ context.Context, p chunk.Params, span int64) (*manifest.Leaf, error) {
	if d.leaves[span] == nil {
		return nil, nil
	}
	return manifest.DecodeLeaf(d.leaves[span], p, manifest.Shape{Length: d.Size(), Span: int64(p.Span)}.SpanLength(span))
}

func TestListedSpansAreReadOnlyWhereTheNodeLacksChunks(t *testing.T) {
	r := seeded.Rand(t)
	disk, all, opts := sparseDisk(r, 12<<20), newCollector(), testOptions()
	fill(r, disk.b[:2<<20])
	want, err := Run(t.Context(), all, disk, opts)
	if err != nil {
		t.Fatal(err)
	}

	for _, knownPercent := range []int{0, 50, 100} {
		node, listed := newCollector(), &listedDisk{memory: disk, leaves: all.leaves}
		for id, data := range all.chunks {
			if r.IntN(100) < knownPercent {
				node.known = append(node.known, id)
				node.chunks[id] = data
			}
		}
		var last Progress
		opts.Listing, opts.Early, opts.Progress = listed, 2, func(p Progress) { last = p }
		got, err := Run(t.Context(), node, listed, opts)
		if err != nil || got.Root != want.Root || node.twice > 0 || !bytes.Equal(node.rebuild(t, opts.Params, disk.Size()), disk.b) {
			t.Fatalf("%d%% known: another disk, %d chunks twice, or error %v", knownPercent, node.twice, err)
		}
		if listed.bytes.Load() != got.SentPlain || knownPercent == 0 && listed.reads.Load() > got.SentChunks/3 {
			t.Errorf("%d%% known: %d reads of %d bytes for %+v", knownPercent, listed.reads.Load(), listed.bytes.Load(), got)
		}
		if last.BytesRead != last.Total || last.AllocatedRead != last.Allocated || last.DataBytes != want.Data {
			t.Errorf("%d%% known: progress ended at %+v", knownPercent, last)
		}
	}

	// A resumed upload, in which span 1 is not listed.
	node, listed := newCollector(), &listedDisk{memory: disk, leaves: all.leaves}
	leaf, _ := listed.Leaf(t.Context(), opts.Params, 0)
	node.spans = []manifest.SpanRef{{ID: digest.Of(all.leaves[0]), Sums: leaf.Sums()}}
	delete(listed.leaves, 1)
	opts.Listing = listed
	if got, err := Run(t.Context(), node, listed, opts); err != nil || got.Root != want.Root || node.leaves[0] != nil {
		t.Errorf("resumed: %+v, %v", got, err)
	}
}
