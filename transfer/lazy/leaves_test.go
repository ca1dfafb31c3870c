package lazy

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
	"loggia/transfer/pull"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
)

const block = 64 << 10

// model is a Source with spans of 1 MiB. Each block with data is one chunk.
type model struct {
	root   manifest.Root
	blocks map[int64]chunk.ID // those with data, by number
	data   map[chunk.ID][]byte
	nodes  map[chunk.ID][]byte

	small bool          // has no more chunks than Open asks for
	gate  chan struct{} // if set, requests for leaves wait until it is closed

	offline, corrupt       atomic.Bool
	requests, sent, leaves atomic.Int64 // for the manifest, its bytes, and the leaves among them
}

// newModel makes a disk whose blocks have one of 16 contents, or are holes.
func newModel(t *testing.T, spans int64, hasData func(block int64) bool) *model {
	m := &model{blocks: map[int64]chunk.ID{}, data: map[chunk.ID][]byte{}, nodes: map[chunk.ID][]byte{}}
	var ids []chunk.ID
	for i := range uint64(16) {
		data := bytes.Repeat(binary.BigEndian.AppendUint64(nil, i+1), block/8)
		ids = append(ids, digest.Of(data))
		m.data[ids[i]] = data
	}
	params := chunk.DefaultParams()
	params.Span = mib
	tree, err := manifest.NewBuilder(params, spans*mib, func(_ context.Context, id chunk.ID, node []byte) error {
		m.nodes[id] = slices.Clone(node)
		return nil
	})
	must(t, err)
	random := servetest.Random(t)
	for span := range spans {
		var leaf manifest.Leaf
		for n := span * mib / block; n < (span+1)*mib/block; n++ {
			if !hasData(n) {
				leaf.AddHole(block)
				continue
			}
			m.blocks[n] = ids[random.IntN(len(ids))]
			leaf.AddChunk(chunk.Ref{ID: m.blocks[n], Length: block})
		}
		if leaf.Sums().Count > 0 {
			_, err := tree.AddLeaf(t.Context(), span, &leaf)
			must(t, err)
		}
	}
	m.root, err = tree.Finish(t.Context())
	must(t, err)
	return m
}

func solid(int64) bool { return true }

func (m *model) Node(_ context.Context, id chunk.ID) ([]byte, error) { return m.nodes[id], nil }

func (m *model) Tree(context.Context) (pull.NodeReader, error) { return nil, errors.ErrUnsupported }

func (m *model) Outline(ctx context.Context, maxChunks int64, read func(pull.NodeReader) error) error {
	if !m.small {
		maxChunks = 1
	}
	return m.respond(ctx, read, func(w serve.NodeWriter) error { return serve.Outline(ctx, m, m.root.ID(), maxChunks, w) })
}

func (m *model) Leaves(ctx context.Context, spans []int64, read func(pull.NodeReader) error) error {
	if m.gate != nil {
		<-m.gate
	}
	return m.respond(ctx, read, func(w serve.NodeWriter) error { return serve.Leaves(ctx, m, m.root.ID(), spans, w) })
}

func (m *model) respond(ctx context.Context, read func(pull.NodeReader) error, send func(serve.NodeWriter) error) error {
	m.requests.Add(1)
	if m.offline.Load() {
		return errOffline
	}
	var nodes nodeList
	if err := send(&nodes); err != nil {
		return err
	}
	if last := nodes[len(nodes)-1]; m.corrupt.Load() {
		last[len(last)-1] ^= 1
	}
	return read(countedNodes{&nodes, m})
}

type countedNodes struct {
	*nodeList
	m *model
}

func (c countedNodes) Next() ([]byte, error) {
	node, err := c.nodeList.Next()
	c.m.sent.Add(int64(len(node)))
	if bytes.HasPrefix(node, []byte("LgMl")) {
		c.m.leaves.Add(1)
	}
	return node, err
}

func (m *model) Fetch(ctx context.Context, wants []pull.Want, _ bool, fn func([]byte, []chunk.Ref) error) error {
	if m.offline.Load() {
		return errOffline
	}
	var asks []serve.Ask
	for _, w := range wants {
		asks = append(asks, serve.Ask{Span: w.Span, IDs: w.IDs})
	}
	ids, _, err := serve.Wanted(ctx, m, m.root, asks)
	for _, id := range ids {
		stored, _, _ := frame.Encode(nil, m.data[id], nil)
		err = errors.Join(err, fn(stored, []chunk.Ref{{ID: id, Length: block}}))
	}
	return err
}

func (m *model) open(t *testing.T) *Disk {
	d, err := Open(t.Context(), m, Options{Root: m.root.ID(), CacheDir: t.TempDir()})
	must(t, err)
	t.Cleanup(d.Close)
	return d
}

func (m *model) check(t *testing.T, d *Disk, off, n int64) {
	t.Helper()
	want := make([]byte, (off%block+n+block-1)/block*block)
	for at := int64(0); at < int64(len(want)); at += block {
		copy(want[at:], m.data[m.blocks[(off+at)/block]])
	}
	got := bytes.Repeat([]byte{0xff}, int(n))
	if err := d.Read(t.Context(), got, off); err != nil || !bytes.Equal(got, want[off%block:][:n]) {
		t.Errorf("%d bytes at %d are wrong; error: %v", n, off, err)
	}
}

func (m *model) wantCounts(t *testing.T, requests, leaves int64) {
	t.Helper()
	if m.requests.Load() != requests || m.leaves.Load() != leaves {
		t.Errorf("%d requests for the manifest brought %d leaves, want %d and %d", m.requests.Load(), m.leaves.Load(), requests, leaves)
	}
}

func TestFirstReadNeedsOneLeaf(t *testing.T) {
	for _, spans := range []int64{300, 3000} {
		m := newModel(t, spans, solid)
		d := m.open(t)
		if d.ReadCached(make([]byte, 512), 0) {
			t.Error("a read without its leaf succeeded")
		}
		m.check(t, d, spans/2*mib, 512)
		m.check(t, d, spans/2*mib+block, 512)
		if length, hole, err := d.BlockStatus(t.Context(), 0, spans*mib); err != nil || length != spans*mib || hole {
			t.Errorf("block status: %d bytes, hole %v, %v", length, hole, err)
		}
		if m.wantCounts(t, 2, 1); m.sent.Load() > 1000+40*spans {
			t.Errorf("%d spans cost %d bytes of manifest", spans, m.sent.Load())
		}
	}
}

func TestSmallDiskNeedsOneRequest(t *testing.T) {
	m := newModel(t, 300, solid)
	m.small = true
	d := m.open(t)
	for span := int64(0); span < 300; span += 7 {
		m.check(t, d, span*mib, 512)
	}
	m.wantCounts(t, 1, 300)
}

func TestConcurrentReadsShareRequestsForLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, 300, solid)
		d := m.open(t)
		m.check(t, d, 0, 512)
		m.gate = make(chan struct{})
		var readers sync.WaitGroup
		for i := range int64(12) {
			readers.Go(func() { m.check(t, d, (1+i%3)*mib+i*block, 512) })
		}
		synctest.Wait()
		m.check(t, d, 0, 512) // waits for none of them
		close(m.gate)
		readers.Wait()
		m.wantCounts(t, 5, 4)
	})
}

func TestReadsAndBlockStatusMatchTheModel(t *testing.T) {
	const spans = 300
	random := servetest.Random(t)
	density := 0
	m := newModel(t, spans, func(n int64) bool {
		if n%(mib/block) == 0 {
			density = random.IntN(3) // a hole, some data, or no holes
		}
		return random.IntN(2) < density
	})
	d := m.open(t)
	d.leaves.maxEncoded = 1000
	d.leaves.maxDecoded = 40
	for range 300 {
		off := random.Int64N(spans * mib)
		limit := min(1+random.Int64N(5*mib), spans*mib-off)
		end := off
		wantHole := m.blocks[off/block].IsZero()
		for end < off+limit && m.blocks[end/block].IsZero() == wantHole {
			end = min(off+limit, end/block*block+block)
		}
		if length, hole, err := d.BlockStatus(t.Context(), off, limit); err != nil || length != end-off || hole != wantHole {
			t.Fatalf("at %d: %d bytes, hole %v, error %v; want %d, %v", off, length, hole, err, end-off, wantHole)
		}
		m.check(t, d, off, min(limit, 3*block))
	}
	if m.leaves.Load() > int64(len(d.outline.spans)) {
		t.Errorf("fetched %d leaves of %d", m.leaves.Load(), len(d.outline.spans))
	}
	if s := d.leaves; s.inMemory > s.maxEncoded || s.decodedChunks > s.maxDecoded {
		t.Errorf("%d encoded bytes and %d decoded chunks are in memory", s.inMemory, s.decodedChunks)
	}
}

func TestHintAndFillFetchLeavesInBatches(t *testing.T) {
	m := newModel(t, 10*leafBatch, func(n int64) bool { return n%(mib/block) < 12 })
	boot := func(d *Disk) {
		for i := range int64(2 * leafBatch) {
			m.check(t, d, (i*37%(10*leafBatch))*mib+block, 512)
		}
	}
	recorder := m.open(t)
	recorder.Record()
	boot(recorder)
	hint, _ := recorder.Hint(hintLimit)

	m.requests.Store(0)
	m.leaves.Store(0)
	d := m.open(t)
	must(t, d.Prefetch(t.Context(), hint))
	m.offline.Store(true)
	boot(d)
	m.wantCounts(t, 1+2, 2*leafBatch)

	m.offline.Store(false)
	must(t, d.Fill(t.Context()))
	m.offline.Store(true)
	for span := range int64(10 * leafBatch) {
		m.check(t, d, span*mib+block-1, 2)
	}
	m.wantCounts(t, 1+10, 10*leafBatch)
}

func TestReadAheadFetchesTheNextLeaf(t *testing.T) {
	m := newModel(t, 10, solid)
	d := m.open(t)
	for off := int64(0); off < mib; off += block {
		m.check(t, d, off, block)
	}
	d.fetches.Wait()
	m.offline.Store(true)
	m.check(t, d, mib, block)
}

func TestBadLeavesNeverYieldWrongBytes(t *testing.T) {
	m := newModel(t, 10, func(n int64) bool { return n%2 == 0 })
	d := m.open(t)
	d.leaves.maxEncoded = 0
	d.leaves.maxDecoded = 0
	for want, fault := range map[error]*atomic.Bool{errOffline: &m.offline, pull.ErrVerification: &m.corrupt} {
		fault.Store(true)
		if err := d.Read(t.Context(), make([]byte, 512), 0); !errors.Is(err, want) {
			t.Errorf("read: got %v, want %v", err, want)
		}
		if _, _, err := d.BlockStatus(t.Context(), block, block); !errors.Is(err, want) {
			t.Errorf("block status: got %v, want %v", err, want)
		}
		if _, err := Open(t.Context(), m, Options{Root: m.root.ID(), CacheDir: t.TempDir()}); !errors.Is(err, want) {
			t.Errorf("open: got %v, want %v", err, want)
		}
		fault.Store(false)
	}

	d.leaves.dir = filepath.Join(t.TempDir(), "absent") // the leaf stays in memory
	m.check(t, d, 0, 512)
	d.leaves.dir = t.TempDir()
	m.check(t, d, mib, 512)
	_, err := d.leaves.file.WriteAt([]byte{0xff, 0xff}, d.leaves.fileSize-2)
	must(t, err)
	m.check(t, d, 2*mib-2*block, 512)
	must(t, d.leaves.file.Truncate(0))
	m.check(t, d, mib, 512)
}
