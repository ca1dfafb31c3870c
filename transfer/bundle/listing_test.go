package bundle

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/serve/servetest"
)

func TestLeafReadsLittleOfTheBase(t *testing.T) {
	ctx, s, old := t.Context(), newScratch(t), noise(1, 8<<20)
	var fetched atomic.Int64
	from, root := served(t, s, old)
	base := must(s.Remote(ctx, tampering{from, func(b []byte) []byte { fetched.Add(int64(len(b))); return b }}, root))
	for name, c := range map[string]struct {
		disk   servetest.Disk
		listed bool
		limit  int64
	}{
		"unchanged":  {old, true, 0},
		"shifted":    {slices.Concat(old[:1<<20], noise(2, 6000), old[1<<20:]), true, 1 << 20},
		"mostly new": {slices.Concat(old[:200<<10], noise(3, 2<<20)), false, 0},
	} {
		src := local(t, s, c.disk)
		disk := must(open(ctx, s, write(t, Input{src, local(t, s, old)}), true, 0, src.Root(), base))
		fetched.Store(0)
		if leaf, err := disk.Leaf(ctx, chunk.DefaultParams(), 0); err != nil || (leaf != nil) != c.listed || fetched.Load() > c.limit {
			t.Errorf("%s: listed %v after fetching %d bytes: %v", name, leaf != nil, fetched.Load(), err)
		}
		other := chunk.DefaultParams()
		other.Average++
		if must(disk.Leaf(ctx, other, 0)) != nil {
			t.Errorf("%s: listed for other parameters", name)
		}
	}
}

// withChunks returns a source whose manifest has the given chunks, wherever the chunker would cut.
func withChunks(t *testing.T, s *Scratch, chunks [][]byte) *Source {
	data := slices.Concat(chunks...)
	src := &Source{records: s.newRecords(nil), offsets: s.newRefTable(), runEnds: s.newTable(), local: bytes.NewReader(data)}
	var leaf manifest.Leaf
	for _, c := range chunks {
		leaf.AddChunk(chunk.Ref{ID: chunk.Hash(c), Length: uint32(len(c))})
	}
	builder := must(manifest.NewBuilder(chunk.DefaultParams(), int64(len(data)), src.records.putNode))
	must(builder.AddLeaf(t.Context(), 0, &leaf))
	src.root = must(builder.Finish(t.Context()))
	if err := src.index(t.Context(), src.records); err != nil {
		t.Fatal(err)
	}
	return src
}

func TestLeafWithWrongBoundariesIsNotListed(t *testing.T) {
	s, old := newScratch(t), noise(1, 1<<20)
	base := local(t, s, old)
	var chunks [][]byte
	if err := base.Chunks(t.Context(), func(ref chunk.Ref, offset int64) error {
		chunks = append(chunks, old[offset:][:ref.Length])
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		chunks [][]byte
		listed bool
	}{
		"reordered":                    {slices.Concat(chunks[5:10], chunks[:5], chunks[10:]), true},
		"a split chunk":                {slices.Concat([][]byte{chunks[0][:100], chunks[0][100:]}, chunks[1:]), false},
		"the last chunk in the middle": {slices.Concat(chunks, chunks[:3]), false},
		"zeros as data":                {slices.Concat([][]byte{make([]byte, 128<<10)}, chunks), false},
	} {
		src := withChunks(t, s, c.chunks)
		disk := must(open(t.Context(), s, write(t, Input{src, base}), true, 0, src.Root(), base))
		if leaf, err := disk.Leaf(t.Context(), chunk.DefaultParams(), 0); err != nil || (leaf != nil) != c.listed {
			t.Errorf("%s: listed %v: %v", name, leaf != nil, err)
		}
	}
}
