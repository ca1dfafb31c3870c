package repository

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// tree writes n random nodes under an epoch and returns them with the segments that list them.
func (g *rig) tree(t *testing.T, r *Repository, epoch uint64, n int) (ids []chunk.ID, nodes [][]byte, live []SegmentRef) {
	t.Helper()
	w, err := r.NewWriter(t.Context(), WriterOptions{Epoch: epoch, Pool: g.pool, Encoder: g.enc})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for range n {
		b := make([]byte, 30_000)
		for i := range b {
			b[i] = byte(g.r.Uint32())
		}
		if err := w.PutNode(t.Context(), digest.Of(b), b); err != nil {
			t.Fatal(err)
		}
		ids, nodes = append(ids, digest.Of(b)), append(nodes, b)
	}
	if live, err = w.Finish(t.Context(), digest.Of(nil), digest.Of(nil), 1); err != nil {
		t.Fatal(err)
	}
	return ids, nodes, live
}

// with returns a repository of the given domain in the rig's store that uses cache c.
func (g *rig) with(t *testing.T, c *NodeCache, domain string) *Repository {
	t.Helper()
	o := g.repo.Options
	o.Nodes, o.Cache = c, t.TempDir()
	var err error
	if o.Keys, err = NewKeys(strings.Repeat(domain, 32), 1); err != nil {
		t.Fatal(err)
	}
	r, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Newly written nodes are served from the cache, singly or in a batch. A repository returned by Over, as scrubs use it,
// reads the store instead.
func TestNodesJustWritten(t *testing.T) {
	g := newRig(t)
	r := g.with(t, NewNodeCache(DefaultNodes), "ab")
	ids, nodes, live := g.tree(t, r, 1, 60)
	v := open(t, r, live)
	before := r.Requests()
	var locs []index.Location
	for i, id := range ids {
		if b, err := v.Node(t.Context(), id); err != nil || !bytes.Equal(b, nodes[i]) {
			t.Fatalf("node %d: %v", i, err)
		}
		loc, _, err := v.Lookup(id)
		if err != nil {
			t.Fatal(err)
		}
		locs = append(locs, loc)
	}
	n := 0
	if err := v.ReadFrames(t.Context(), locs, ReadOptions{}, func(index.Location, []byte, []byte) error { n++; return nil }); err != nil || n < 7 {
		t.Fatalf("%d frames, %v", n, err)
	}
	if took := r.Requests() - before; took != 0 {
		t.Errorf("%d requests for what was just written", took)
	}

	key := r.Keys.Pack(pack.Nodes, 1, locs[0].Pack)
	if err := errors.Join(g.store.Delete(t.Context(), key), g.store.Store.Put(t.Context(), key, make([]byte, locs[0].PackSize))); err != nil {
		t.Fatal(err)
	}
	checks := open(t, r.Over(g.store), live)
	if _, err := checks.Node(t.Context(), ids[0]); !errors.Is(err, ErrDamaged) {
		t.Errorf("a damaged pack, read through Over: %v, want ErrDamaged", err)
	}
}

// Corrupt data from the store is not served from the cache after a repair.
func TestRepairedNodes(t *testing.T) {
	g := newRig(t)
	ids, nodes, live := g.tree(t, g.repo, 1, 3)
	v := open(t, g.with(t, NewNodeCache(DefaultNodes), "ab"), live)
	loc, _, err := v.Lookup(ids[0])
	if err != nil {
		t.Fatal(err)
	}
	key := g.repo.Keys.Pack(loc.Kind, loc.Epoch, loc.Pack)
	rd, err := g.store.Get(t.Context(), key, 0, -1)
	if err != nil {
		t.Fatal(err)
	}
	good, err := io.ReadAll(rd)
	if err := errors.Join(err, rd.Close()); err != nil {
		t.Fatal(err)
	}
	for _, object := range [][]byte{make([]byte, len(good)), good} {
		if err := errors.Join(g.store.Delete(t.Context(), key), g.store.Store.Put(t.Context(), key, object)); err != nil {
			t.Fatal(err)
		}
		b, err := v.Node(t.Context(), ids[0])
		if damaged := object[0] == 0; damaged && !errors.Is(err, ErrDamaged) || !damaged && (err != nil || !bytes.Equal(b, nodes[0])) {
			t.Errorf("damaged %t: %d bytes, %v", damaged, len(b), err)
		}
	}
}

// The cache's memory does not grow with the number of repositories.
func TestNodeCacheIsShared(t *testing.T) {
	g := newRig(t)
	const limit = 4 << 20
	c := NewNodeCache(limit)
	for _, domain := range []string{"0a", "0b", "0c", "0d"} {
		r := g.with(t, c, domain)
		ids, nodes, live := g.tree(t, r, 1, 60)
		v := open(t, r, live)
		for i, id := range ids {
			if b, err := v.Node(t.Context(), id); err != nil || !bytes.Equal(b, nodes[i]) {
				t.Fatalf("node %d: %v", i, err)
			}
		}
		sum := 0
		for _, e := range c.held {
			sum += cap(e.Value.(*cached).b)
		}
		if sum != c.size || sum > limit || len(c.held) != c.recent.Len() {
			t.Fatalf("%d bytes held, %d counted, limit %d", sum, c.size, limit)
		}
	}
}
