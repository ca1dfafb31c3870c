package delta_test

import (
	"context"
	"encoding/binary"
	"slices"
	"testing"

	"loggia/transfer/chunk"
	"loggia/transfer/delta"
	"loggia/transfer/manifest"
	"loggia/transfer/serve/servetest"
)

func TestUpdateThatKeepsTheOldData(t *testing.T) {
	v1 := servetest.Solid(servetest.Random(t), 3<<20)
	patched := slices.Clone(v1[1<<20 : 2<<20])
	for i := 0; i < len(patched); i += 1500 {
		patched[i]++
	}
	p := publishPair(t, v1, slices.Concat(v1, patched), chunk.DefaultParams())
	size := 0
	p.encode(t, func(refs []chunk.Ref, _, encoded []byte) {
		must(new(delta.Decoder).Decode(t.Context(), encoded, refs, p.chunks))
		size += len(encoded)
	})
	if size > len(patched)/10 {
		t.Errorf("%d bytes of deltas for %d patched bytes", size, len(patched))
	}
}

// model is a disk without bytes: the numbers of its chunks, by span.
type model map[int64][]uint32

func numbers(first, n uint32) (out []uint32) {
	for i := range n {
		out = append(out, first+i)
	}
	return out
}

// filled returns a model with distinct chunks, whose numbers are above a million.
func filled(spans int64, perSpan uint32) model {
	m := model{}
	for span := range spans {
		m[span] = numbers(1<<20+uint32(span)*perSpan, perSpan)
	}
	return m
}

func (m model) disk(t *testing.T) delta.Disk {
	const length = 8 << 10
	nodes, params := nodeMap{}, chunk.DefaultParams()
	b := must(manifest.NewBuilder(params, 1<<40, nodes.put))
	for span, list := range m {
		var leaf manifest.Leaf
		for _, n := range list {
			ref := chunk.Ref{Length: length}
			mixed := uint64(n) * 0x9e3779b97f4a7c15
			binary.BigEndian.PutUint64(ref.ID[:], mixed)
			binary.BigEndian.PutUint32(ref.ID[8:], n)
			leaf.AddChunk(ref)
		}
		leaf.AddHole(uint32(params.Span) - uint32(len(list))*length)
		must(b.AddLeaf(t.Context(), span, &leaf))
	}
	return delta.Disk{Nodes: nodes, Root: must(b.Finish(t.Context()))}
}

// readLog records the numbers of the chunks that are read.
type readLog struct{ numbers []uint32 }

func (l *readLog) ReadChunks(_ context.Context, refs []chunk.Ref, _ []byte) error {
	for _, ref := range refs {
		l.numbers = append(l.numbers, binary.BigEndian.Uint32(ref.ID[8:]))
	}
	return nil
}

func TestSearchFindsTheOldFileAndReadsLittle(t *testing.T) {
	file := numbers(1, 64)
	rewritten := numbers(101, 64)
	patched := slices.Concat(rewritten[:31], file[31:33], rewritten[33:])
	for name, c := range map[string]struct {
		spans   int64
		perSpan uint32
		change  func(base, target model) // the base has the file in span 2
		most    int
	}{
		"replaced in place": {20, 400, func(_, m model) { m[2] = rewritten }, 64},
		"kept":              {20, 400, func(_, m model) { m[30] = patched }, 640},
		"kept, while more is deleted": {20, 400, func(_, m model) {
			m[30] = patched
			delete(m, 9)
		}, 480},
		"kept, in a disk beyond the limits": {2000, 8, func(_, m model) { m[100] = patched }, 640},
		"moved to another window, with all data shifted": {20, 8000, func(base, m model) {
			for span := int64(2); span < 19; span++ {
				m[span] = base[span+1]
			}
			m[19] = rewritten
		}, 64},
		"moved across a disk beyond the limits": {2000, 8, func(_, m model) {
			m[2100] = rewritten
			delete(m, 2)
		}, 64},
	} {
		t.Run(name, func(t *testing.T) {
			before, after := filled(c.spans, c.perSpan), filled(c.spans, c.perSpan)
			before[2], after[2] = file, file
			c.change(before, after)
			base, target := before.disk(t), after.disk(t)
			var log readLog
			for _, w := range must(delta.Windows(t.Context(), base, target)) {
				log.numbers = nil
				for index := must(delta.NewIndex(t.Context(), base, target, w)); !index.Complete(); {
					must(0, index.Step(t.Context(), &log))
				}
				if len(log.numbers) > c.most {
					t.Errorf("window %v read %d chunks, want at most %d", w, len(log.numbers), c.most)
				}
			}
			for _, n := range slices.Concat(file[:31], file[33:]) {
				if !slices.Contains(log.numbers, n) {
					t.Fatalf("the last window lacks chunk %d of the old file", n)
				}
			}
		})
	}
}
