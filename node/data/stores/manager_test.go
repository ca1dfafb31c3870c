package stores

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/blobstore/metrics"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/node/config"
	"loggia/node/nodetest"
	"loggia/transfer/repository"
)

// log is a state machine with the region a and no stores.
type log struct {
	mu    sync.Mutex
	m     *machine.Machine
	index uint64
}

func newLog(t *testing.T) *log { return newLogAt(t, command.CurrentVersion) }

func newLogAt(t *testing.T, version uint32) *log {
	l := &log{m: machine.New()}
	for _, c := range []command.Command{
		&command.ClusterInit{Cluster: gallery.Cluster{ID: "cccccccc-0000-4000-8000-000000000001", Tenant: "aaaaaaaa-0000-4000-8000-000000000001",
			Subscription: "bbbbbbbb-0000-4000-8000-000000000001", Generation: 1, Version: version}},
		&command.NodeJoin{Node: gallery.Node{ID: "00000001-0000-4000-8000-000000000001", Region: "a", Address: "127.0.0.1:1", Seat: gallery.SeatVoter}},
	} {
		if _, err := l.Report(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

// Report implements Reporter.
func (l *log) Report(_ context.Context, c command.Command) (command.Result, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b, err := command.Encode(command.Header{Time: time.Now()}, c)
	if err != nil {
		return command.Result{}, err
	}
	l.index++
	res, ok := l.m.Apply(l.index, 1, b).(command.Result)
	if !ok {
		return res, fmt.Errorf("entry %d is fatal", l.index)
	}
	return res, res.Failure()
}

// late is a store that delays its first write.
type late struct {
	*memory.Store
	delay time.Duration
}

func (s late) Put(ctx context.Context, key string, data []byte) error {
	if key == repository.IdentityKey {
		time.Sleep(s.delay)
	}
	return s.Store.Put(ctx, key, data)
}

func (s late) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	time.Sleep(s.delay)
	return s.Store.PutIfAbsent(ctx, key, data)
}

// Two nodes find the same store without an owner, and the second one's identity object arrives after the first node is
// done. Both must serve the same store id, also after a restart.
func TestTwoNodesOpenANewStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, s := newLog(t), memory.New(time.Now, 1<<40)
		counters, err := metrics.New(prometheus.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			ctx, cancel := context.WithCancel(t.Context())
			ids := make(chan gallery.StoreID, 2)
			var nodes sync.WaitGroup
			for n := range 2 {
				k := New(Options{Self: "00000001-0000-4000-8000-000000000001", Region: "a",
					Stores: []config.Store{{Name: "main", Kind: "s3", Class: "standard"}}, State: l.m, Reads: nodetest.Barrier(nil), Reports: l,
					Ready: func(id gallery.StoreID, _ blobstore.Store) { ids <- id }, Metrics: counters, Log: slog.New(slog.DiscardHandler),
					Dial: func(config.Store) (blobstore.Store, error) {
						return late{s, time.Duration(1+9*n) * 100 * time.Millisecond}, nil
					}})
				nodes.Go(func() { _ = k.Run(ctx) })
			}
			time.Sleep(time.Minute)
			if len(ids) != 2 {
				t.Errorf("%d nodes of two serve the store", len(ids))
			} else if a, b := <-ids, <-ids; a != b {
				t.Errorf("one store has the ids %s and %s", a, b)
			}
			cancel()
			nodes.Wait()
		}
	})
}

func TestStoreAtItsReserveIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLog(t)
		n := startNode(t, l, l, memory.New(time.Now, 1<<30+1<<20))
		if err := n.Put(t.Context(), "k", make([]byte, 2<<20)); !errors.Is(err, blobstore.ErrFull) {
			t.Fatal(err)
		}
		wantState(t, l, time.Minute, gallery.StoreFull, "reserve of 1")
	})
}
