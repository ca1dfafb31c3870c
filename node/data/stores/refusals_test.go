package stores

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/gallery"
)

// choosyStore refuses packs, by their size or by their key, until it is healed.
type choosyStore struct {
	blobstore.Store
	err    error
	byKey  bool
	healed atomic.Bool
}

func (s *choosyStore) Put(ctx context.Context, key string, data []byte) error {
	if !s.healed.Load() && len(data) > 8<<10 && (!s.byKey || key == "pack") {
		return fmt.Errorf("%w: the cause", s.err)
	}
	return s.Store.Put(ctx, key, data)
}

// putPack retries as a publish does, which also writes small objects.
func (n testNode) putPack(ctx context.Context) (err error) {
	for began := time.Now(); time.Since(began) < 10*time.Minute; time.Sleep(2 * time.Second) {
		_ = n.Put(ctx, "record", make([]byte, 100))
		if err = n.Put(ctx, "pack", make([]byte, 16<<10)); err == nil || blobstore.Unwritable(err) {
			break
		}
	}
	return err
}

func TestStoreThatRefusesOnlyPacks(t *testing.T) {
	for name, bucket := range map[string]*choosyStore{
		"server errors":    {err: blobstore.ErrUnavailable},
		"throttling":       {err: blobstore.ErrThrottled},
		"wrong checksums":  {err: blobstore.ErrDamaged},
		"an unknown error": {err: errors.New("odd")},
		"a denied prefix":  {err: blobstore.ErrForbidden, byKey: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLog(t)
				bucket.Store = memory.New(time.Now, 0)
				n := startNode(t, l, l, bucket)
				for range 5 {
					bucket.healed.Store(false)
					time.AfterFunc(75*time.Second, func() { bucket.healed.Store(true) })
					if err := n.putPack(t.Context()); err != nil {
						t.Fatalf("a passing fault: %v", err)
					}
					wantState(t, l, time.Second, gallery.StoreOK, "")
				}

				bucket.healed.Store(false)
				if err := n.putPack(t.Context()); !errors.Is(err, blobstore.ErrReadOnly) || !strings.Contains(err.Error(), "the cause") {
					t.Fatalf("got %v, want ErrReadOnly with the cause", err)
				}
				lasts := 5 * time.Minute
				if bucket.byKey {
					lasts = time.Minute - time.Second
				}
				wantState(t, l, lasts, gallery.StoreFull, "the cause")

				bucket.healed.Store(true)
				time.Sleep(2 * time.Minute)
				wantState(t, l, time.Second, gallery.StoreOK, "")
				if err := n.putPack(t.Context()); err != nil {
					t.Errorf("after the recovery: %v", err)
				}
			})
		})
	}
}
