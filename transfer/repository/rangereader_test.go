package repository

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/limit"
	"loggia/internal/digest"
	"loggia/transfer/buffer"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// counting is a store that counts reads.
type counting struct {
	blobstore.Store
	gets, open atomic.Int64
}

func (c *counting) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	r, err := c.Store.Get(ctx, key, off, n)
	if err != nil {
		return nil, err
	}
	c.gets.Add(1)
	c.open.Add(1)
	return &counted{r, c}, nil
}

type counted struct {
	io.ReadCloser
	of *counting
}

func (c *counted) Close() error {
	c.of.open.Add(-1)
	return c.ReadCloser.Close()
}

// neighbours writes adjacent frames and returns their locations and packs. The returned repository has such a small
// pool that a buffer holds only a few frames.
func neighbours(t *testing.T) (locs []index.Location, packs map[digest.Digest]index.Location, little *Repository, store *counting) {
	t.Helper()
	g := newRig(t)
	w := g.writer(t, 7, nil)
	frames := g.frames(t, 300, 3, 40_000)
	for _, m := range frames {
		m.add(t, w, pack.Data)
	}
	if err := w.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	packs = map[digest.Digest]index.Location{}
	for _, m := range frames {
		loc, ok, err := w.Lookup(m.refs[0].ID)
		if err != nil || !ok {
			t.Fatal(ok, err)
		}
		locs, packs[loc.Pack] = append(locs, loc), loc
	}
	if len(packs) < 2 {
		t.Fatalf("%d packs: too few for this test", len(packs))
	}
	store = &counting{Store: g.store.Store}
	little = g.repo.Over(store)
	little.Pool = buffer.New(2 << 20)
	return locs, packs, little, store
}

// TestOneRequestForAPack reads packs that do not fit the buffers.
func TestOneRequestForAPack(t *testing.T) {
	locs, packs, r, store := neighbours(t)
	read := 0
	err := r.ReadFrames(t.Context(), locs, ReadOptions{}, func(loc index.Location, _, _ []byte) error {
		read++
		return nil
	})
	if err != nil || read != len(locs) {
		t.Fatalf("%d of %d frames read, %v", read, len(locs), err)
	}
	if n := store.gets.Load(); n != int64(len(packs)) || n != r.Requests() {
		t.Errorf("%d requests, %d counted, for %d packs", n, r.Requests(), len(packs))
	}
	if n := store.open.Load(); n != 0 {
		t.Errorf("%d requests were left open", n)
	}
	stop := errors.New("enough")
	if err := r.ReadFrames(t.Context(), locs, ReadOptions{}, func(index.Location, []byte, []byte) error { return stop }); !errors.Is(err, stop) {
		t.Errorf("error of fn: %v", err)
	}
	if n := store.open.Load(); n != 0 {
		t.Errorf("%d requests were left open after an error", n)
	}
}

// A slow consumer does not keep a store request open.
func TestSlowConsumerReleasesRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locs, packs, r, store := neighbours(t)
		read := 0
		err := r.ReadFrames(t.Context(), locs, ReadOptions{}, func(index.Location, []byte, []byte) error {
			if read++; read == 20 {
				time.Sleep(time.Minute)
				if n := store.open.Load(); n != 0 {
					t.Errorf("%d requests wait for a minute", n)
				}
			}
			return nil
		})
		if err != nil || read != len(locs) {
			t.Fatalf("%d of %d frames read, %v", read, len(locs), err)
		}
		if n := store.gets.Load(); n <= int64(len(packs)) {
			t.Errorf("%d requests for %d packs, though one had to wait", n, len(packs))
		}
	})
}

// TestOneRequestAtATime reads from a store that allows only one concurrent request.
func TestOneRequestAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locs, _, r, store := neighbours(t)
		r.Store = limit.NewStore(store, limit.New(limit.Options{Requests: 1}))
		read := 0
		err := r.ReadFrames(t.Context(), locs, ReadOptions{}, func(index.Location, []byte, []byte) error {
			read++
			return nil
		})
		if err != nil || read != len(locs) {
			t.Fatalf("%d of %d frames read, %v", read, len(locs), err)
		}
	})
}

// The frames before the end of a truncated pack are still read.
func TestShortPack(t *testing.T) {
	locs, packs, r, store := neighbours(t)
	first := coalesce(locs, 1<<40)[0]
	key := r.packKey(first[0])
	body, err := store.Get(t.Context(), key, 0, first[len(first)/2].FrameOffset)
	if err != nil {
		t.Fatal(err)
	}
	half, err := io.ReadAll(body)
	if err := errors.Join(err, body.Close(), store.Delete(t.Context(), key), store.Put(t.Context(), key, half)); err != nil {
		t.Fatal(err)
	}
	read := 0
	err = r.ReadFrames(t.Context(), locs, ReadOptions{}, func(index.Location, []byte, []byte) error {
		read++
		return nil
	})
	if !errors.Is(err, ErrDamaged) {
		t.Errorf("%d packs, one too short: %v, want ErrDamaged", len(packs), err)
	}
	if least := len(first) / 4; read < least {
		t.Errorf("%d frames read, want %d at least of the pack that is too short", read, least)
	}
	if n := store.open.Load(); n != 0 {
		t.Errorf("%d requests were left open", n)
	}
}
