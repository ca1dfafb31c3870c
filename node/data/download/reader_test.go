package download

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/chunks"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/stores"
	"loggia/testing/harness/bubble"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/replicate"
	"loggia/transfer/repository"
	"loggia/transfer/serve"
	"loggia/transfer/wire"
)

// slow is an empty seed whose lookups block until the test releases them.
type slow struct {
	serve.Holding
	let chan struct{}
}

func (s slow) LookupAll([]chunk.ID, func(int, index.Location) error) error {
	<-s.let
	return nil
}

func (slow) ReadFrames(context.Context, []index.Location, repository.ReadOptions, repository.UseFrame) error {
	return nil
}

// A node without free slots tells its peer when to retry, and serves it once a slot is free.
func TestFullNodeReportsBusy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const alone = 22 // of maxSending, for one region
		const disk = gallery.DiskID("d")
		s := state.New()
		tx := s.Begin(1, 1, time.Now())
		state.Put(tx, &gallery.Disk{ID: disk})
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		r := New(Options{State: s.View, Repos: stores.NewRepositoryCache(stores.CacheOptions{}), Seeds: NewSeeds(),
			Serve: serve.Options{Pool: buffer.New(1 << 20)}})
		h := slow{let: make(chan struct{})}
		defer r.o.Seeds.Begin(disk, h, replicate.NewShare(1)).End()
		ask := func() (int, error) {
			var out bytes.Buffer
			err := r.DiskFrames(t.Context(), "b", disk, make([]chunk.ID, 1), false, wire.NewWriter(&out))
			return out.Len(), err
		}
		var work sync.WaitGroup
		for range alone {
			work.Go(func() {
				if _, err := ask(); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		var busy *replicate.Busy
		if n, err := ask(); !errors.As(err, &busy) || busy.After <= 0 || n > 0 {
			t.Errorf("one more got %d bytes and %v, want none and when to ask again", n, err)
		}
		h.let <- struct{}{}
		synctest.Wait()
		close(h.let)
		if _, err := ask(); err != nil {
			t.Errorf("when one was done: %v", err)
		}
		work.Wait()
	})
}

// A node that was partitioned does not refuse versions that were created meanwhile.
func TestStaleStateIsRefreshedBeforeRefusing(t *testing.T) {
	missing := &gallery.Error{Kind: gallery.ErrNotFound}
	for name, tc := range map[string]struct {
		age    time.Duration
		leader bool
		want   error
	}{
		"the state is current": {0, true, gallery.ErrNotFound},
		"it is old":            {time.Minute, true, gallery.ErrClaimed},
		"nobody knows better":  {time.Minute, false, gallery.ErrNotFound},
	} {
		newest := false
		r := New(Options{State: state.New().View, Settle: func(context.Context) (time.Duration, error) { return tc.age, nil },
			Newest: func(context.Context) error {
				if newest = tc.leader; newest {
					return nil
				}
				return gallery.ErrNoLeader
			},
			Find: func(context.Context, *state.View, string, string, string, gallery.RegionName) (*gallery.ImageVersion, error) {
				if newest {
					return nil, &gallery.Error{Kind: gallery.ErrClaimed} // a different error
				}
				return nil, missing
			}})
		if err := r.Tree(t.Context(), chunks.Version{}, nil); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}
