// Package servetest creates regions with published disks, for tests of code that reads or replicates them.
package servetest

import (
	"bytes"
	"context"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/internal/digest"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/intake"
	"loggia/transfer/manifest"
	"loggia/transfer/publish"
	"loggia/transfer/repository"
)

// Region is a repository in a store, with a node's buffer pools and the cluster state that would describe it.
type Region struct {
	t       testing.TB
	Store   blobstore.Store
	Repo    *repository.Repository
	Packs   *buffer.Pool // for writers
	Reads   *buffer.Pool // for data being sent
	Scratch *buffer.Pool // for data being received
	Decoder *codec.Decoder
	Encoder *codec.Encoder
	Live    []repository.SegmentRef
	Damaged []digest.Digest // ids of damaged packs, whose chunks count as absent
	Epoch   uint64          // epoch of the last lease

	OneModelPack bool // WriteModel writes one pack, and not many small ones
}

// Memory returns an in-memory store.
func Memory() blobstore.Store { return memory.New(time.Now, 0) }

// New returns an empty region. The test fails if any pool memory is still in use when it ends.
func New(t testing.TB, store blobstore.Store) *Region {
	t.Helper()
	return In(t, store, "0123456789abcdef", 0)
}

// In is like New, with a given domain and slot for the repository.
func In(t testing.TB, store blobstore.Store, domain string, slot int) *Region {
	t.Helper()
	g := &Region{t: t, Store: store, Packs: buffer.New(45 << 20), Reads: buffer.New(10 << 20), Scratch: buffer.New(12 << 20)}
	keys, err := repository.NewKeys(domain, slot)
	g.must(err)
	g.Decoder, err = codec.NewDecoder(2)
	g.must(err)
	g.Encoder, err = codec.NewEncoder(2, frame.MaxPlain)
	g.must(err)
	g.Repo, err = repository.New(repository.Options{Store: store, Keys: keys, Cache: t.TempDir(), Pool: g.Reads, Decoder: g.Decoder})
	g.must(err)
	t.Cleanup(func() {
		for name, pool := range map[string]*buffer.Pool{"packs": g.Packs, "reads": g.Reads, "scratch": g.Scratch} {
			if n := pool.Lent(); n != 0 {
				t.Errorf("%d bytes of %s were not given back", n, name)
			}
		}
		g.Decoder.Close()
		g.Encoder.Close()
	})
	return g
}

// Node returns the region as seen from another node. That node has its own read pool, so slow readers of g do not block
// it.
func (g *Region) Node() *Region {
	g.t.Helper()
	n := *g
	n.Reads = buffer.New(10 << 20)
	var err error
	n.Repo, err = repository.New(repository.Options{
		Store:   g.Store,
		Keys:    g.Repo.Keys,
		Cache:   g.t.TempDir(),
		Pool:    n.Reads,
		Decoder: g.Decoder,
	})
	g.must(err)
	return &n
}

// Copy returns an independent region for t, with g's objects in a new in-memory store. g must come from New. Its own
// test may have ended.
func (g *Region) Copy(t testing.TB) *Region {
	t.Helper()
	c := New(t, Memory())
	c.Live = slices.Clone(g.Live)
	c.Damaged = slices.Clone(g.Damaged)
	c.Epoch = g.Epoch
	c.must(g.Store.List(t.Context(), g.Repo.Keys.Prefix(), "", func(i blobstore.Info) error {
		body, err := g.Store.Get(t.Context(), i.Key, 0, -1)
		if err != nil {
			return err
		}
		defer body.Close()
		object := make([]byte, i.Size)
		if _, err := io.ReadFull(body, object); err != nil {
			return err
		}
		return c.Store.Put(t.Context(), i.Key, object)
	}))
	return c
}

func (g *Region) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

// View opens the live segments. The view is closed when the test ends.
func (g *Region) View() *repository.View {
	g.t.Helper()
	v, err := g.Repo.Open(context.Background(), g.Live)
	g.must(err)
	g.t.Cleanup(func() { v.Close() })
	return v.Without(func(p index.Pack) bool { return slices.Contains(g.Damaged, p.ID) })
}

// Writer starts a Writer under a new epoch and adopts the given epochs. It is closed when the test ends, if not before.
func (g *Region) Writer(v *repository.View, adopt ...uint64) *repository.Writer {
	g.t.Helper()
	g.Epoch++
	w, err := g.Repo.NewWriter(context.Background(), repository.WriterOptions{Epoch: g.Epoch, View: v, Pool: g.Packs, Encoder: g.Encoder})
	g.must(err)
	g.t.Cleanup(func() { w.Close() })
	_, err = w.Adopt(context.Background(), adopt, nil)
	g.must(err)
	return w
}

// Finish ends a Writer and makes its segments live, as the Raft command Complete would.
func (g *Region) Finish(w *repository.Writer, d intake.Result) {
	g.t.Helper()
	refs, err := w.Finish(context.Background(), d.Root, d.Table, d.Size)
	g.must(err)
	g.must(w.Close())
	g.Live = append(append([]repository.SegmentRef(nil), refs...), g.Live...)
}

// Params are chunker parameters with small spans, so that small disks have many.
func Params() chunk.Params {
	p := chunk.DefaultParams()
	p.Span = 1 << 20
	return p
}

// publisherPools holds unused buffer pools. Clearing new buffers would cost more than publishing a small disk.
var publisherPools = sync.Pool{New: func() any { return buffer.New(0) }}

// Publish sends a disk to the region and commits it.
func (g *Region) Publish(src publish.Source, p chunk.Params, bases ...chunk.ID) intake.Result {
	g.t.Helper()
	ctx := context.Background()
	g.Epoch++
	s, err := intake.Open(ctx, intake.Config{
		Repository: g.Repo,
		View:       g.View(),
		Epoch:      g.Epoch,
		Length:     src.Size(),
		Params:     p,
		Bases:      bases,
		Pool:       g.Packs,
		Scratch:    g.Scratch,
		Decoder:    g.Decoder,
		Encoder:    g.Encoder,
		TempDir:    g.t.TempDir(),
	})
	g.must(err)
	defer s.Close()
	pool := publisherPools.Get().(*buffer.Pool)
	defer publisherPools.Put(pool)
	sent, err := publish.Run(ctx, remote{s}, src, publish.Options{Params: p, Pool: pool, TempDir: g.t.TempDir()})
	g.must(err)
	res, err := s.Commit(ctx, sent.Root)
	g.must(err)
	g.Live = slices.DeleteFunc(g.Live, func(s repository.SegmentRef) bool { return slices.Contains(res.Index.Remove, s.ID) })
	g.Live = append(slices.Clone(res.Index.Add), g.Live...)
	return res
}

// remote connects a publish directly to a session, without HTTP.
type remote struct{ *intake.Session }

func (r remote) Send(ctx context.Context, worker int, batch []byte) error {
	return r.Batch(ctx, worker, bytes.NewReader(batch))
}

// Check reads a disk and its frame table back from the region, and compares the disk with want.
func (g *Region) Check(d intake.Result, want Disk) {
	g.t.Helper()
	ctx := context.Background()
	v := g.View()
	root, err := manifest.Open(ctx, v, d.Root)
	g.must(err)
	table, err := manifest.OpenTable(ctx, v, d.Table, root)
	g.must(err)
	// This reader verifies each frame. The comparison makes a second hash of each chunk unnecessary.
	chunks := repository.ChunkReader{View: v, Frames: repository.NewNodeCache(4 << 20)}
	got := make(Disk, root.Length)
	g.must(manifest.WalkTable(ctx, v, root, table, func(span int64, leaf *manifest.Leaf, _ *manifest.TableLeaf) error {
		at := span * int64(root.Params.Span)
		for _, e := range leaf.Entries {
			if !e.Hole() {
				ref := chunk.Ref{ID: e.ID, Length: uint32(e.Length)}
				if err := chunks.ReadChunks(ctx, []chunk.Ref{ref}, got[at:]); err != nil {
					return err
				}
			}
			at += int64(e.Length)
		}
		return nil
	}))
	if !bytes.Equal(got, want) {
		g.t.Fatal("the region holds another disk")
	}
}
