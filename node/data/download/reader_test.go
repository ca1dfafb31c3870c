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
	"loggia/node/nodetest"
	"loggia/node/raftclient"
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
	synctest.Test(t, func(t *testing.T) {
		const alone = 22 // of maxSending, for one region
		const disk = gallery.DiskID("d")
		s := state.New()
		tx := s.Begin(1, 1, time.Now())
		state.Put(tx, &gallery.Disk{ID: disk})
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		r := New(Options{State: nodetest.State(s.View), Repos: stores.NewRepositoryCache(stores.CacheOptions{}), Seeds: NewSeeds(),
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
	for name, tc := range map[string]struct {
		age    time.Duration
		leader bool
		want   error
	}{
		"the state is current": {0, true, gallery.ErrNotFound},
		"it is old":            {time.Minute, true, gallery.ErrClaimed},
		"nobody knows better":  {time.Minute, false, gallery.ErrNotFound},
	} {
		node := &laggingNode{age: tc.age, leader: tc.leader}
		r := New(Options{State: nodetest.State(state.New().View), Reads: node, Versions: node})
		if err := r.Tree(t.Context(), chunks.Version{}, chunks.TreePart{}, nil); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}

// laggingNode lacks a version until it has passed a strong read barrier.
type laggingNode struct {
	age            time.Duration
	leader, newest bool
}

func (n *laggingNode) Barrier(_ context.Context, consistency string) (time.Duration, bool, error) {
	if consistency != raftclient.Strong {
		return n.age, n.age > 0, nil
	}
	if n.newest = n.leader; n.newest {
		return 0, false, nil
	}
	return 0, false, gallery.ErrNoLeader
}

func (n *laggingNode) Find(context.Context, *state.View, string, string, string, gallery.RegionName) (*gallery.ImageVersion, error) {
	if n.newest {
		return nil, &gallery.Error{Kind: gallery.ErrClaimed} // a different error
	}
	return nil, &gallery.Error{Kind: gallery.ErrNotFound}
}
