package delta_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math"
	"slices"
	"sync"
	"testing"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/delta"
	"loggia/transfer/frame"
	"loggia/transfer/idset"
	"loggia/transfer/manifest"
	"loggia/transfer/publish"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// pair is two versions in one repository.
type pair struct {
	base, target delta.Disk
	chunks       repository.ChunkReader
}

func publishPair(t testing.TB, v1, v2 publish.Source, params chunk.Params) pair {
	region := servetest.New(t, servetest.Folder(t))
	first := region.Publish(v1, params)
	second := region.Publish(v2, params, first.Root)
	view := region.View()
	open := func(root chunk.ID) delta.Disk {
		return delta.Disk{Nodes: view, Root: must(manifest.Open(t.Context(), view, root))}
	}
	return pair{open(first.Root), open(second.Root), repository.ChunkReader{View: view, Frames: repository.NewNodeCache(12 << 20)}}
}

// encode calls fn with a delta for each frame-sized group of the target's new chunks.
func (p pair) encode(t testing.TB, fn func(refs []chunk.Ref, plain, encoded []byte)) {
	ctx := t.Context()
	windows := must(delta.Windows(ctx, p.base, p.target))
	if len(windows) != 1 {
		t.Fatalf("windows: %v", windows)
	}
	built := must(delta.NewIndex(ctx, p.base, p.target, windows[0]))
	for !built.Complete() {
		if err := built.Step(ctx, p.chunks); err != nil {
			t.Fatal(err)
		}
	}
	var index delta.Index
	if err := index.UnmarshalBinary(must(built.MarshalBinary())); err != nil {
		t.Fatal(err)
	}
	seen := map[chunk.ID]bool{}
	walk(t, p.base, func(ref chunk.Ref, _ int64) { seen[ref.ID] = true })
	var encoder delta.Encoder
	var refs []chunk.Ref
	size := 0
	flush := func() {
		plain := make([]byte, size)
		if err := p.chunks.ReadChunks(ctx, refs, plain); err != nil {
			t.Fatal(err)
		}
		fn(refs, plain, must(encoder.Encode(ctx, nil, &index, p.chunks, refs, plain)))
		refs, size = nil, 0
	}
	walk(t, p.target, func(ref chunk.Ref, _ int64) {
		if seen[ref.ID] {
			return
		}
		if size >= frame.DefaultTarget {
			flush()
		}
		seen[ref.ID], refs, size = true, append(refs, ref), size+int(ref.Length)
	})
	flush()
}

func walk(t testing.TB, d delta.Disk, fn func(ref chunk.Ref, offset int64)) {
	err := manifest.Extents(t.Context(), d.Nodes, d.Root, 0, d.Root.Length, func(x manifest.Extent) error {
		if !x.Entry.Hole() {
			fn(chunk.Ref{ID: x.Entry.ID, Length: x.Entry.Length}, x.Offset)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestDissimilarChunksAreNotEncoded(t *testing.T) {
	ctx, random := t.Context(), servetest.Random(t)
	v1 := servetest.Solid(random, 1<<20)
	p := publishPair(t, v1, servetest.Solid(random, 1<<20), servetest.Params())
	index := must(delta.NewIndex(ctx, p.base, p.target, must(delta.Windows(ctx, p.base, p.target))[0]))
	if err := index.Step(ctx, p.chunks); err != nil || !index.Complete() {
		t.Fatalf("the index is incomplete: %v", err)
	}
	encoder := delta.Encoder{MinSimilarity: 0.5}
	for fromBase, want := range map[int]bool{0: false, 64 << 10: false, 448 << 10: true} {
		plain := servetest.Solid(random, 512<<10)
		copy(plain[1:], v1[:fromBase])
		encoded := must(encoder.Encode(ctx, nil, index, p.chunks, []chunk.Ref{{Length: uint32(len(plain))}}, plain))
		if delta.Is(encoded) != want {
			t.Errorf("%d bytes from the base: a delta of %d bytes", fromBase, len(encoded))
		}
	}
}

// With room for one frame, buffers are evicted and reused while other readers copy chunks.
func TestConcurrentReadsShareFrameBuffers(t *testing.T) {
	v1 := servetest.Solid(servetest.Random(t), 2<<20)
	p := publishPair(t, v1, v1, servetest.Params())
	var refs []chunk.Ref
	walk(t, p.base, func(ref chunk.Ref, _ int64) { refs = append(refs, ref) })
	var readers sync.WaitGroup
	small := repository.NewNodeCache(1)
	for _, frames := range []*repository.NodeCache{small, small, small, nil} {
		readers.Go(func() {
			rest := []byte(v1)
			for part := range slices.Chunk(refs, len(refs)/20+1) {
				size := 0
				for _, ref := range part {
					size += int(ref.Length)
				}
				got := make([]byte, size)
				err := repository.ChunkReader{View: p.chunks.View, Frames: frames}.ReadChunks(t.Context(), part, got)
				if err != nil || !bytes.Equal(got, rest[:size]) {
					t.Errorf("wrong bytes at %d: %v", len(v1)-len(rest), err)
				}
				rest = rest[size:]
			}
		})
	}
	readers.Wait()
}

func TestRoundTripFromRepositoryAndFile(t *testing.T) {
	v1 := servetest.Solid(servetest.Random(t), 6<<20)
	v2 := servetest.Disk(slices.Concat(v1[3<<20:], v1[:3<<20])) // moved to other spans
	for i := 0; i < len(v2); i += 1500 {
		v2[i]++
	}
	p := publishPair(t, v1, v2, servetest.Params())
	offsets := idset.New(t.TempDir(), 0)
	defer offsets.Close()
	walk(t, p.base, func(ref chunk.Ref, offset int64) { must(offsets.AddNew(ref.ID, uint64(offset))) })

	var decoder delta.Decoder
	var plainBytes, deltaBytes int
	p.encode(t, func(refs []chunk.Ref, plain, encoded []byte) {
		plainBytes, deltaBytes = plainBytes+len(plain), deltaBytes+len(encoded)
		for _, base := range []delta.Reader{p.chunks, delta.FileReader{Disk: v1, Offsets: offsets}} {
			if got, err := decoder.Decode(t.Context(), encoded, refs, base); err != nil || !bytes.Equal(got, plain) {
				t.Fatalf("decoding from %T: %v", base, err)
			}
		}
		for name, base := range map[string]delta.FileReader{
			"other content": {Disk: v2, Offsets: offsets},
			"truncated":     {Disk: v1[:100], Offsets: offsets},
			"no chunks":     {Disk: v1, Offsets: idset.New("", 0)},
		} {
			if _, err := decoder.Decode(t.Context(), encoded, refs, base); !errors.Is(err, delta.ErrBase) {
				t.Fatalf("base with %s: %v", name, err)
			}
		}
	})
	if plainBytes < len(v2)/2 || deltaBytes > plainBytes/10 {
		t.Errorf("%d bytes of deltas for %d bytes of new chunks", deltaBytes, plainBytes)
	}
}

func TestUnrelatedDataRoundTrips(t *testing.T) {
	r := servetest.Random(t)
	p := publishPair(t, servetest.Solid(r, 1<<20), servetest.Solid(r, 1<<20), servetest.Params())
	p.encode(t, func(refs []chunk.Ref, plain, encoded []byte) {
		if got, err := new(delta.Decoder).Decode(t.Context(), encoded, refs, p.chunks); err != nil || !bytes.Equal(got, plain) {
			t.Fatal(err)
		}
	})
}

type nodeMap map[chunk.ID][]byte

func (m nodeMap) Node(_ context.Context, id chunk.ID) ([]byte, error) { return m[id], nil }

func (m nodeMap) put(_ context.Context, id chunk.ID, node []byte) error {
	m[id] = slices.Clone(node)
	return nil
}

// The test disks store no leaves, because Windows must not read any.
func TestWindowsOfAFullTebibyteAreBounded(t *testing.T) {
	const spans, chunksPerSpan = 1 << 14, 2700
	disk := func(generation func(span int64) int64) delta.Disk {
		nodes := nodeMap{}
		b := must(manifest.NewBuilder(chunk.DefaultParams(), 1<<40, nodes.put))
		for span := range int64(spans) {
			id := digest.Of(binary.AppendVarint(binary.AppendVarint(nil, span), generation(span)))
			if err := b.AddRef(manifest.SpanRef{Span: span, ID: id, Sums: manifest.Sums{Bytes: 64 << 20, Count: chunksPerSpan}}); err != nil {
				t.Fatal(err)
			}
		}
		return delta.Disk{Nodes: nodes, Root: must(b.Finish(t.Context()))}
	}
	base := disk(func(int64) int64 { return 0 })
	next := int64(0)
	for _, w := range must(delta.Windows(t.Context(), base, disk(func(int64) int64 { return 1 }))) {
		if n := (min(w.End, spans) - w.First) * chunksPerSpan; w.First != next || n <= 0 || n > 128<<10 {
			t.Fatalf("window %v after span %d", w, next)
		}
		next = w.End
	}
	if next != math.MaxInt64 {
		t.Errorf("the last window ends at %d", next)
	}
	few := disk(func(span int64) int64 { return max(0, span%1000-998) })
	if w := must(delta.Windows(t.Context(), base, few)); len(w) != 1 {
		t.Errorf("16 changed spans make %d windows", len(w))
	}
	few.Root.Params.Average++
	if _, err := delta.Windows(t.Context(), base, few); !errors.Is(err, delta.ErrBase) {
		t.Errorf("other chunking parameters: %v", err)
	}
}

const (
	goldenBase   = "The quick brown fox jumps over the lazy dog, again and again."
	goldenTarget = "The quick brown cat jumps over the lazy dog, again and again."
	goldenHex    = "4c67446c010001003d000000de4ec53be078f08cecac011e197e322385e1acb30bc85f66c818f386fbe8ca043d000000" +
		"28b52ffd203d65000020546361740200011aa00b57" // the payload was written by the reference zstd
)

func refOf(s string) []chunk.Ref {
	return []chunk.Ref{{ID: digest.Of([]byte(s)), Length: uint32(len(s))}}
}

// repeatedBase supplies goldenBase, repeated to any length.
type repeatedBase struct{}

func (repeatedBase) ReadChunks(_ context.Context, _ []chunk.Ref, dst []byte) error {
	for len(dst) > 0 {
		dst = dst[copy(dst, goldenBase):]
	}
	return nil
}

func TestGoldenAndInvalidDeltas(t *testing.T) {
	golden := must(hex.DecodeString(goldenHex))
	var decoder delta.Decoder
	decode := func(b []byte) ([]byte, error) {
		return decoder.Decode(t.Context(), b, refOf(goldenTarget), repeatedBase{})
	}
	for name, c := range map[string]struct {
		offset int
		value  byte
		want   error
	}{
		"magic":           {0, 'X', delta.ErrCorrupt},
		"version":         {4, 2, delta.ErrVersion},
		"reserved":        {5, 1, delta.ErrCorrupt},
		"base chunks":     {7, 5, delta.ErrLimit},
		"plain length":    {10, 0x11, delta.ErrLimit},
		"wrong length":    {8, 3, delta.ErrCorrupt},
		"dictionary size": {47, 1, delta.ErrLimit},
		"empty chunk":     {44, 0, delta.ErrCorrupt},
		"payload":         {bytes.Index(golden, []byte("cat")), 'r', delta.ErrCorrupt},
	} {
		b := slices.Clone(golden)
		b[c.offset] = c.value
		if _, err := decode(b); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
	for n := range golden {
		if _, err := decode(golden[:n]); !errors.Is(err, delta.ErrCorrupt) {
			t.Errorf("truncated to %d bytes: %v", n, err)
		}
	}
	if got, err := decode(golden); err != nil || string(got) != goldenTarget {
		t.Errorf("got %q, %v", got, err)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(must(hex.DecodeString(goldenHex)))
	var decoder delta.Decoder
	f.Fuzz(func(t *testing.T, encoded []byte) {
		if got, err := decoder.Decode(t.Context(), encoded, refOf(goldenTarget), repeatedBase{}); err == nil && string(got) != goldenTarget {
			t.Fatalf("accepted %q", got)
		}
	})
}

// BenchmarkEncode reports the size of the deltas between the images in LOGGIA_IMAGES.
func BenchmarkEncode(b *testing.B) {
	v1, v2 := servetest.Images(b)
	p := publishPair(b, v1, v2, chunk.DefaultParams())
	for b.Loop() {
		size := 0
		p.encode(b, func(_ []chunk.Ref, _, encoded []byte) { size += len(encoded) })
		b.ReportMetric(float64(size)/1e6, "MB")
	}
}
