//go:build full

package simulation

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	"loggia/blobstore"
)

const leavesRoom property = "garbage collection leaves room in a store"

// Region b's store does not report its capacity. Region a's reports far more than it has, and fails in two ways.
func TestCollectionLeavesRoom(t *testing.T) {
	for _, refusal := range refusalsOfFullStores {
		synctest.Test(t, func(t *testing.T) {
			s := newRot(t, 1)
			s.prepare()
			s.scatter("a", true)
			s.require(s.within(time.Minute, s.whole))
			a, b := s.o.stores[0], s.o.stores[1]
			before := map[*silentStore]int64{a: a.used(), b: b.used()}
			s.o.locked(func() { a.limit, a.refusal = before[a]*21/20, refusal }) // the first pack fills it
			s.collectAll(false)
			for _, store := range []*silentStore{b, a} {
				s.awaitMark(store.name[:1])
				if used := store.used(); used > before[store]*11/10 {
					t.Fatalf("violated: %s: %s has grown from %d to %d bytes", leavesRoom, store.name, before[store], used)
				}
			}
			s.o.locked(func() {
				if a.refused == 0 {
					t.Error("the store has refused nothing")
				}
			})
			s.settle()
		})
	}
}

// A full server may respond with an internal error.
var refusalsOfFullStores = []error{blobstore.ErrFull, blobstore.ErrUnavailable}

// awaitMark returns when a region's requested collections have ended or begun their grace period.
func (s *rot) awaitMark(region string) {
	s.require(s.within(10*time.Minute, func() error {
		return s.try("a", "", func(ctx context.Context, cl *client.Client) error {
			all, err := cl.Collections(ctx, region, "")
			for _, c := range all.Value {
				if c.Answered < c.Asked {
					return errors.New("the collection has not run")
				}
			}
			return err
		})
	}))
}

// fillFor leaves a store almost no space for a while, which it does not report.
func (s *rot) fillFor(store *silentStore) {
	lasts := time.Duration(5+s.r.IntN(60)) * time.Second
	s.note("FAULT: %s is nearly full for %v", store.name, lasts)
	s.o.locked(func() {
		store.limit, store.refusal = store.used()+1+s.r.Int64N(256<<10), oneOf(s, refusalsOfFullStores)
	})
	time.AfterFunc(lasts, func() { s.o.locked(func() { store.limit = 0 }) })
}

func (s *silentStore) Capacity(ctx context.Context) (blobstore.Capacity, error) {
	if s.unknownCapacity {
		return blobstore.Capacity{}, ctx.Err()
	}
	return s.Store.Capacity(ctx)
}

func (s *silentStore) used() int64 {
	c, _ := s.Store.Capacity(context.Background()) // from memory
	return c.Total - c.Free
}
