package stores

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/blobstore/reserve"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
	"loggia/node/config"
	"loggia/node/nodetest"
	"loggia/node/raftclient"
	"loggia/testing/harness/faults"
	"loggia/transfer/repository"
)

// testNode is a running manager with one store.
type testNode struct {
	blobstore.Store // as it is served
	stop            func()
}

// startNode returns once the store is in service.
func startNode(t *testing.T, l *log, reports raftclient.Reporter, bucket blobstore.Store) testNode {
	t.Helper()
	return startNodeAs(t, l, reports, bucket, "00000001-0000-4000-8000-000000000001")
}

func startNodeAs(t *testing.T, l *log, reports raftclient.Reporter, bucket blobstore.Store, self gallery.NodeID) testNode {
	t.Helper()
	ready := make(chan blobstore.Store, 1)
	k := New(Options{
		Self: self, Region: "a", Stores: []config.Store{{Name: "main", Kind: "s3", Class: "standard"}},
		State: l.m, Reads: nodetest.Barrier(nil), Reports: reports,
		Ready: func(_ gallery.StoreID, s blobstore.Store) { ready <- s }, Log: slog.New(slog.DiscardHandler),
		Dial: func(config.Store) (blobstore.Store, error) { return bucket, nil },
	})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = k.Run(ctx) })
	stop := func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	select {
	case s := <-ready:
		time.Sleep(time.Second)
		return testNode{s, stop}
	case <-time.After(3 * time.Minute):
		t.Fatalf("not in service: %v", k.Faults())
		return testNode{}
	}
}

// wantState asserts that the store is in a state for all of a period.
func wantState(t *testing.T, l *log, period time.Duration, state gallery.StoreState, reason string) {
	t.Helper()
	for range period / time.Second {
		time.Sleep(time.Second)
		if row := l.m.View().Stores("a")[0]; row.State != state || !strings.Contains(row.Reason, reason) {
			t.Fatalf("the store is %s (%s), want %s (%s)", row.State, row.Reason, state, reason)
		}
	}
}

func TestStoreWhoseWritesFail(t *testing.T) {
	for reason, rule := range map[string]faults.Rule{
		"no response":  {Op: faults.Put, Delay: 1000 * time.Hour},
		"over quota":   {Op: faults.Put, Err: fmt.Errorf("%w: over quota", blobstore.ErrFull)},
		"cap exceeded": {Op: faults.Put, Err: fmt.Errorf("%w: cap exceeded", blobstore.ErrForbidden)},
		"status 500":   {Op: faults.Put, Err: fmt.Errorf("%w: status 500", blobstore.ErrUnavailable)},
		"no quorum":    {Op: faults.Put, Err: fmt.Errorf("%w: no quorum", blobstore.ErrThrottled)},
	} {
		t.Run(reason, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, bucket := newLog(t), faults.New(memory.New(time.Now, 1<<40))
				n := startNode(t, l, l, bucket)
				bucket.Add(rule)
				refuses := func() {
					t.Helper()
					err := n.Put(t.Context(), "k", nil)
					if !blobstore.Unwritable(err) || !strings.Contains(err.Error(), reason) {
						t.Fatalf("put: got %v, want a refusal with the reason", err)
					}
					noSpace := l.m.View().Stores("a")[0].Cause() == gallery.CauseNoSpace
					if want := reason == "over quota"; errors.Is(err, blobstore.ErrFull) != want || noSpace != want {
						t.Fatalf("%v counts as a lack of space: %t", err, noSpace)
					}
					if _, err := repository.ReadIdentity(t.Context(), n); err != nil {
						t.Fatal(err)
					}
					wantState(t, l, 6*time.Minute, gallery.StoreFull, reason)
				}
				bounded, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				if err := n.Put(bounded, "k", nil); err == nil || bounded.Err() != nil || !strings.Contains(err.Error(), reason) {
					t.Fatalf("first put: %v", err)
				}
				time.Sleep(2*time.Minute + 20*time.Second)
				refuses()
				n.stop()
				n = startNode(t, l, l, bucket)
				refuses()

				bucket.Heal()
				time.Sleep(2 * time.Minute)
				wantState(t, l, time.Minute, gallery.StoreOK, "")
				puts := bucket.Calls(faults.Put)
				wantState(t, l, 6*time.Minute, gallery.StoreOK, "")
				if err := n.Put(t.Context(), "k", nil); err != nil || bucket.Calls(faults.Put) != puts+1 {
					t.Errorf("after the recovery: %v, and %d puts instead of 1", err, bucket.Calls(faults.Put)-puts)
				}
				_ = bucket.List(t.Context(), "probe-", "", func(i blobstore.Info) error {
					t.Errorf("%s is left", i.Key)
					return nil
				})
			})
		})
	}
}

func TestTroubleThatIsNoWriteFailure(t *testing.T) {
	for name, rule := range map[string]faults.Rule{
		"a slow upload":  {Op: faults.Put, Prefix: "k", Delay: 5 * time.Minute},
		"a short pause":  {Op: faults.Put, Count: 2, Delay: 25 * time.Second},
		"a few errors":   {Op: faults.Put, Count: 5, Err: blobstore.ErrUnavailable},
		"a silent store": {Delay: 2 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, bucket := newLog(t), faults.New(memory.New(time.Now, 1<<40))
				n := startNode(t, l, l, bucket)
				bucket.Add(rule)
				if err := n.Put(t.Context(), "k", nil); err != nil {
					t.Error(err)
				}
				if row := l.m.View().Stores("a")[0]; row.State == gallery.StoreFull {
					t.Errorf("the store is full: %s", row.Reason)
				}
			})
		})
	}
}

// almostFull has room only for small objects.
type almostFull struct{ blobstore.Store }

func (s almostFull) Put(ctx context.Context, key string, data []byte) error {
	if len(data) > 64<<10 {
		return blobstore.ErrFull
	}
	return s.Store.Put(ctx, key, data)
}

func TestQuotaWithRoomForSmallObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLog(t)
		n := startNode(t, l, l, almostFull{memory.New(time.Now, 1<<40)})
		if err := n.Put(t.Context(), "pack", make([]byte, 128<<10)); !errors.Is(err, blobstore.ErrFull) {
			t.Fatal(err)
		}
		wantState(t, l, 6*time.Minute, gallery.StoreFull, "writes fail")
		if err := n.Put(reserve.WithFloorAccess(t.Context()), "list", nil); err != nil {
			t.Errorf("a write of the garbage collection: %v", err)
		}
	})
}

func TestIdleNodeDoesNotCallAFullStoreOK(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, bucket := newLog(t), faults.New(memory.New(time.Now, 1<<40))
		writer := startNode(t, l, l, bucket)
		startSecondNode(t, l, bucket)
		bucket.Add(faults.Rule{Op: faults.Put, Err: blobstore.ErrForbidden})
		_ = writer.Put(t.Context(), "k", nil)
		time.Sleep(30 * time.Second)
		wantState(t, l, 11*time.Minute, gallery.StoreFull, "denied")
		writer.stop()
		bucket.Heal()
		time.Sleep(2 * time.Minute)
		wantState(t, l, time.Minute, gallery.StoreOK, "")
	})
}

func startSecondNode(t *testing.T, l *log, bucket blobstore.Store) testNode {
	t.Helper()
	second := gallery.Node{ID: "00000002-0000-4000-8000-000000000001", Region: "a", Address: "127.0.0.1:2", Seat: gallery.SeatVoter}
	token := gallery.JoinToken{ID: "00000003-0000-4000-8000-000000000001", Hash: digest.Of(nil), Region: "a", Seat: second.Seat,
		Expires: time.Now().Add(time.Hour), Uses: 1}
	for _, c := range []command.Command{&command.JoinTokenPut{Token: token}, &command.NodeJoin{Node: second, Token: token.ID, Hash: token.Hash}} {
		if _, err := l.Report(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	return startNodeAs(t, l, l, bucket, second.ID)
}

// During a rolling upgrade, the store's row has one state and no verdicts.
func TestSharedStoreAcrossTheUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, bucket := newLogAt(t, feature.StoreVerdicts-1), memory.New(time.Now, 1<<40)
		first, second := faults.New(bucket), faults.New(bucket)
		startNode(t, l, l, first)
		startSecondNode(t, l, second)
		settlesAs := func(state gallery.StoreState, verdicts int) {
			t.Helper()
			time.Sleep(time.Minute)
			wantState(t, l, 11*time.Minute, state, "")
			if row := l.m.View().Stores("a")[0]; len(row.Access) != verdicts {
				t.Fatalf("the verdicts are %+v, want %d", row.Access, verdicts)
			}
		}
		first.Add(faults.Rule{Err: blobstore.ErrUnavailable})
		settlesAs(gallery.StoreOK, 0)
		second.Add(faults.Rule{Err: blobstore.ErrUnavailable})
		settlesAs(gallery.StoreUnavailable, 0)
		if _, err := l.Report(t.Context(), &command.ClusterSetVersion{Version: feature.StoreVerdicts}); err != nil {
			t.Fatal(err)
		}
		settlesAs(gallery.StoreUnavailable, 2)
		first.Heal()
		settlesAs(gallery.StoreOK, 1)
	})
}

// leaderless fails all reports during a period.
type leaderless struct {
	*log
	from, until time.Time
}

func (l leaderless) Report(ctx context.Context, c command.Command) (command.Result, error) {
	if now := time.Now(); now.After(l.from) && now.Before(l.until) {
		return command.Result{}, gallery.ErrNoLeader
	}
	return l.log.Report(ctx, c)
}

func TestStateIsReportedAfterAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, bucket := newLog(t), faults.New(memory.New(time.Now, 1<<40))
		n := startNode(t, l, leaderless{l, time.Now().Add(time.Second / 2), time.Now().Add(time.Minute)}, bucket)
		bucket.Add(faults.Rule{Err: blobstore.ErrForbidden})
		_ = n.Put(t.Context(), "k", nil)
		time.Sleep(time.Minute + identityInterval)
		wantState(t, l, time.Minute, gallery.StoreForbidden, "")
	})
}

// After a recovery, a store that rejects the new generation serves reads, and changes in no other way.
func TestNewGenerationComesBeforeOtherWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, bucket := newLog(t), faults.New(memory.New(time.Now, 1<<40))
		startNode(t, l, l, bucket).stop()
		identity := fmt.Appendf(nil, `{"format": 1, "cluster": %q, "generation": 0, "region": "a", "store": %q}`,
			l.m.View().Cluster().ID, l.m.View().Stores("a")[0].ID)
		if err := bucket.Put(t.Context(), repository.IdentityKey, identity); err != nil {
			t.Fatal(err)
		}
		bucket.Add(faults.Rule{Op: faults.Put, Prefix: repository.IdentityKey, Err: blobstore.ErrFull})
		n := startNode(t, l, l, bucket)
		ctx := reserve.WithFloorAccess(t.Context())
		if put, del := n.Put(ctx, "k", nil), n.Delete(ctx, "k"); !errors.Is(put, blobstore.ErrFull) || !errors.Is(del, blobstore.ErrFull) {
			t.Errorf("put: %v, delete: %v", put, del)
		}
		bucket.Heal()
		time.Sleep(time.Minute)
		if have, err := repository.ReadIdentity(ctx, n); err != nil || have.Generation != 1 || n.Put(ctx, "k", nil) != nil {
			t.Errorf("after the recovery: %+v, %v", have, err)
		}
	})
}
