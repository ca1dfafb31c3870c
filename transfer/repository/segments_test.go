package repository

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/internal/hostfs"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

type observedKeys []string

func (o *observedKeys) ReadFailed(key string, _ int64, _ error) { *o = append(*o, key) }

// A view that verifies on demand replaces a corrupt file. If it cannot, that is no finding until the next view opens.
func TestCorruptSegmentBehindARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		w, frames := g.writer(t, 1, nil), g.frames(t, 3, 3, 100)
		for _, m := range frames {
			m.add(t, w, pack.Data)
		}
		refs, err := w.Segment(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var observed observedKeys
		restart := func() (*View, error) {
			o := g.repo.Options
			o.Indexes, o.Observer = NewIndexLimits(IndexOptions{AlwaysRuns: true}), &observed
			r, err := New(o)
			if err != nil {
				t.Fatal(err)
			}
			v, err := r.Prepare(refs).Open(t.Context())
			if err == nil {
				t.Cleanup(func() { v.Close() })
			}
			synctest.Wait()
			return v, err
		}
		key := g.repo.Keys.Segment(refs[0].Epoch, refs[0].ID)
		bad := flip(mustRead(t, g, key), 200)
		corruptCache := func() *View {
			if err := os.WriteFile(g.repo.segmentPath(refs[0].ID), bad, 0o600); err != nil {
				t.Fatal(err)
			}
			v, err := restart()
			if err != nil {
				t.Fatal(err)
			}
			return v
		}
		if _, err := restart(); err != nil {
			t.Fatal(err)
		}
		assertContains(t, corruptCache(), frames)

		if err := g.store.Store.Put(t.Context(), key, bad); err != nil {
			t.Fatal(err)
		}
		v := corruptCache()
		_, err = v.Node(t.Context(), frames[0].refs[0].ID)
		if !errors.Is(err, blobstore.ErrUnavailable) || Unreadable(err) || v.ObjectFault(t.Context(), err) || !v.Stale() {
			t.Errorf("the lookup gives %v; stale: %v", err, v.Stale())
		}
		if len(observed) != 1 || observed[0] != key {
			t.Errorf("the observer saw %v", observed)
		}
		if _, err := v.Prepare(refs).Open(t.Context()); !errors.Is(err, ErrDamaged) {
			t.Errorf("the next view gives %v", err)
		}
	})
}

// A merged segment may be larger than the Writer's whole pool.
func TestRewriteFillsLargeSegments(t *testing.T) {
	g := newRig(t)
	w, err := g.repo.NewWriter(t.Context(), WriterOptions{Epoch: 2, Pool: buffer.New(index.DefaultSegment)})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	var last chunk.ID
	for n := range uint64(100) {
		dir := &pack.Directory{Kind: pack.Data, Frames: []pack.Frame{{Stored: 4000, Plain: 4000}}}
		for range 4000 {
			binary.BigEndian.PutUint64(last[:], g.r.Uint64())
			dir.Frames[0].Chunks = append(dir.Frames[0].Chunks, chunk.Ref{ID: last, Length: 1})
		}
		if err := w.AdoptPack(index.Pack{Kind: pack.Data, Epoch: 1, ID: digest.Digest{byte(n)}, Size: 1 << 20}, dir); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := w.Segment(t.Context()); err != nil {
		t.Fatal(err)
	}
	add, _, err := w.Rewrite(t.Context(), open(t, g.repo, nil), nil, nil)
	if err != nil || len(add) != 1 || add[0].Size <= index.DefaultSegment {
		t.Fatalf("%+v, %v", add, err)
	}
	o := g.repo.Options
	o.Cache = t.TempDir()
	other, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	if ok, err := open(t, other, add).Has(last); !ok || err != nil {
		t.Errorf("another node finds the last chunk: %v, %v", ok, err)
	}

	w.Close()
	if err := g.repo.Prune(add); err != nil {
		t.Fatal(err)
	}
	if left, _ := filepath.Glob(filepath.Join(g.repo.Cache, "[0-9a-f.]*")); len(left) != 1 {
		t.Errorf("the cache has %v", left)
	}
}

// A repair names all live segments in the record that it writes.
func TestVersionRecordOfALargeIndex(t *testing.T) {
	g := newRig(t)
	root := digest.Of(nil)
	live := slices.Repeat([]SegmentRef{{Epoch: 1, ID: root, Size: index.MaxSegment, Chunks: 1 << 20}}, 16_000)
	if err := g.writer(t, 1, nil).PutVersion(Version{Root: root, Segments: live}); err != nil {
		t.Fatal(err)
	}
	if _, err := g.repo.Version(t.Context(), 1, root); err != nil {
		t.Error(err)
	}
}

// Garbage collection must write segments before it can free a store that shares the disk of the cache.
func TestWriterThatUsesTheCacheReserve(t *testing.T) {
	for _, c := range []struct {
		free       int64
		useReserve bool
		want       error
	}{
		{300 << 20, false, nil},
		{100 << 20, false, ErrIndexSpace},
		{100 << 20, true, nil},
		{10 << 20, true, ErrIndexSpace},
	} {
		g := newRig(t)
		o := g.repo.Options
		o.Indexes = NewIndexLimits(IndexOptions{Reserve: 256 << 20})
		o.Indexes.shared.SpaceOf = func(string) (hostfs.Space, error) { return hostfs.Space{Total: 1 << 40, Free: c.free}, nil }
		r, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		w, err := r.NewWriter(t.Context(), WriterOptions{Epoch: 1, Pool: g.pool, UseCacheReserve: c.useReserve})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { w.Close() })
		g.frames(t, 1, 3, 100)[0].add(t, w, pack.Data)
		if _, err = w.Segment(t.Context()); err == nil {
			_, _, err = w.Rewrite(t.Context(), open(t, r, nil), nil, nil)
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestIndexSpaceIsCheckedBeforeATransfer(t *testing.T) {
	const reserve = 256 << 20
	o := newRig(t).repo.Options
	o.Indexes = NewIndexLimits(IndexOptions{Reserve: reserve})
	var room int64
	o.Indexes.shared.SpaceOf = func(string) (hostfs.Space, error) { return hostfs.Space{Total: 1 << 40, Free: reserve + room}, nil }
	r, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		room, disk int64
		want       error
	}{
		{0, 512, ErrIndexSpace},
		{1 << 20, 100 << 20, nil},
		{1 << 20, 10 << 30, ErrIndexSpace},
		{index.DefaultSegment, 32 << 40, nil}, // it may be sparse, or a rebuild
	} {
		room = c.room
		if err := r.CheckIndexSpace(c.disk); !errors.Is(err, c.want) || !errors.Is(r.IndexErr(), c.want) {
			t.Errorf("%+v: %v, and the cache reports %v", c, err, r.IndexErr())
		}
		if got, known := o.Indexes.Room(o.Cache); got != room || !known {
			t.Errorf("%+v: room for %d bytes", c, got)
		}
	}
}
