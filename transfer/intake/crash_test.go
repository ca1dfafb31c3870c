package intake

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/testing/harness/scale"
	"loggia/testing/harness/seeded"
	"loggia/transfer/chunk"
	"loggia/transfer/publish"
)

// failingStore accepts a fixed number of objects and then fails, which simulates a node crash.
type failingStore struct {
	blobstore.Store
	left atomic.Int64
}

func (d *failingStore) Put(ctx context.Context, key string, data []byte) error {
	if d.left.Add(-1) < 0 {
		return fmt.Errorf("put %s: %w", key, blobstore.ErrUnavailable)
	}
	return d.Store.Put(ctx, key, data)
}

// After a crash between any two writes, a successor can complete the upload.
func TestCrashBetweenAnyTwoWrites(t *testing.T) {
	r := seeded.Rand(t)
	d := scaledDisk(r, 3<<20, 12<<20)
	for n := int64(0); ; n++ {
		store := &failingStore{Store: memory.New(time.Now, 0)}
		store.left.Store(n)
		g := newRegionOn(t, store)
		s := g.open(d, nil)
		first, err := attempt(s, d)
		s.Close()
		if err != nil && !errors.Is(err, blobstore.ErrUnavailable) {
			t.Fatalf("after %d writes: %v", n, err)
		}
		store.left.Store(1 << 40)
		next := g.open(d, []uint64{s.Epoch})
		second, e := publish.Run(context.Background(), &remote{s: next}, d, clientOptions())
		if e != nil {
			t.Fatalf("after %d writes: %v", n, e)
		}
		g.check(g.commit(next, second.Root), d)
		if err == nil {
			if first.Root != second.Root || second.SentWire != 0 {
				t.Errorf("committed %s, and then %d bytes were sent for %s", first.Root.Short(), second.SentWire, second.Root.Short())
			}
			if n < 5 {
				t.Errorf("a publish took only %d writes", n)
			}
			return
		}
	}
}

// attempt publishes with a checkpoint half-way.
func attempt(s *Session, d disk) (publish.Result, error) {
	ctx := context.Background()
	rem := &remote{s: s, fail: func(sent int) error {
		if sent != 2 {
			return nil
		}
		return s.checkpointIfDue(ctx, 1)
	}}
	opts := clientOptions()
	opts.Batch = scale.Of(1100<<10, opts.Batch) // a small disk must still have a third batch
	res, err := publish.Run(ctx, rem, d, opts)
	if err != nil {
		return res, err
	}
	_, err = s.Commit(ctx, res.Root)
	return res, err
}

// After a store error, a session rejects all further data.
func TestStoreErrorIsFinal(t *testing.T) {
	store := &failingStore{Store: memory.New(time.Now, 0)}
	g := newRegionOn(t, store)
	d := denseStart(seeded.Rand(t), 2<<20)
	s := g.open(d, nil)
	if _, err := attempt(s, d); !errors.Is(err, blobstore.ErrUnavailable) {
		t.Fatalf("got %v", err)
	}
	if _, err := s.frameOf(0, chunk.Ref{ID: chunk.Hash([]byte("lost")), Length: 4}, nil); !errors.Is(err, blobstore.ErrUnavailable) {
		t.Errorf("a leaf whose chunk the store error has lost: %v", err)
	}
	store.left.Store(1 << 40)
	if _, err := attempt(s, d); err == nil {
		t.Error("a session continued after its writer had failed")
	}
}
