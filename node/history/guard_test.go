package history

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/cluster/consensus"
	"loggia/cluster/port"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/node/data/catalog"
)

func id(n int) string { return fmt.Sprintf("00000001-0000-4000-8000-%012d", n) }

// leader is a sole voter with a real state machine, whose network is down.
type leader struct {
	*Guard
	t     *testing.T
	m     *machine.Machine
	term  uint64
	store blobstore.Store
}

func (*leader) Leader() (string, string, bool)       { return id(1), "", true }
func (*leader) IsLeader() bool                       { return true }
func (*leader) Servers() ([]consensus.Server, error) { return nil, nil }
func (*leader) Lacks(consensus.Position) bool        { return false }
func (*leader) Confirm(context.Context) bool         { return true }

func (*leader) Barrier(context.Context, string) (time.Duration, bool, error) { return 0, false, nil }

func (l *leader) Fence(reason error) {
	l.must(os.WriteFile(filepath.Join(l.o.Dir, "fenced"), []byte(reason.Error()), 0o600))
}

func (l *leader) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func newLeader(t *testing.T) *leader {
	l := &leader{t: t, m: machine.New(), term: 1, store: memory.New(time.Now, 1<<30)}
	l.apply(&command.ClusterInit{Cluster: gallery.Cluster{ID: gallery.ClusterID(id(7)), Tenant: gallery.TenantID(id(8)),
		Subscription: gallery.SubscriptionID(id(9)), CACert: []byte("c"), CAKey: []byte("k"), Generation: 1, Version: command.CurrentVersion}})
	l.apply(&command.NodeJoin{Node: gallery.Node{ID: gallery.NodeID(id(1)), Region: "a", Address: "a:1", Seat: gallery.SeatVoter}})
	down := port.Network{Dial: func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }}
	l.Guard = New(Options{Client: Client{gallery.NodeID(id(1)), []byte("secret"), down}, Address: "a:1", Stores: []string{"main"},
		Dir: t.TempDir(), State: l.m, Timeout: time.Second, Now: time.Now, Log: slog.New(slog.DiscardHandler)})
	l.must(l.Start(t.Context(), l, l))
	t.Cleanup(l.Close)
	return l
}

func (l *leader) apply(c command.Command) {
	l.t.Helper()
	time.Sleep(time.Millisecond)
	data, err := command.Encode(command.Header{Time: time.Now()}, c)
	l.must(err)
	result := l.m.Apply(l.m.View().Index()+1, l.term, data).(command.Result)
	l.must(result.Failure())
}

func (l *leader) write(count int) {
	for range count {
		l.apply(&command.ExpireClaims{})
	}
}

// loseHead writes a head after 5 more entries, and then takes those entries back.
func (l *leader) loseHead(signed bool) (catalog.Key, catalog.Entry) {
	var saved bytes.Buffer
	l.must(l.m.Snapshot().Write(&saved))
	l.write(5)
	v := l.m.View()
	key := catalog.Key{Subject: catalog.Subject{Cluster: v.Cluster().ID, Kind: catalog.KindHead, Domain: gallery.Domain(v.Cluster().ID)},
		Position: catalog.Position{Generation: 1, Index: v.Index()}}
	head := catalog.Entry{Time: v.Meta().Time, Head: &catalog.Head{Store: gallery.StoreID(id(5)), Region: "a"}}
	if signed {
		head.History = l.Stamp(v)
	}
	object, err := catalog.Encode(key, head, nil)
	l.must(errors.Join(err, l.store.Put(l.t.Context(), key.String(), object), l.m.Restore(&saved)))
	return key, head
}

func TestLeaderResumedFromMemoryStops(t *testing.T) {
	for _, writes := range []int{0, 2, 5, 50} {
		synctest.Test(t, func(t *testing.T) {
			l := newLeader(t)
			l.write(3)
			fork := l.m.View().Index()
			key, _ := l.loseHead(true)
			l.write(writes)
			if l.CheckCatalog(t.Context(), "main", l.store, []catalog.Key{key}) == nil || l.Admit(t.Context()) == nil {
				t.Errorf("after %d writes, the node continues", writes)
			}
			time.Sleep(time.Second)
			if lapse := ReadLapse(l.o.Dir); lapse == nil || lapse.Shared > fork {
				t.Errorf("after %d writes from index %d: %+v", writes, fork, lapse)
			}
			if l.must(l.LiftIfRecovered(t.Context())); !consensus.Fenced(l.o.Dir) {
				t.Error("the fence was lifted without a recovery")
			}
		})
	}
}

// Release 0.8.0 writes such heads, and so can anyone with access to the store.
func TestUnsignedHeadIsKeptAndStopsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		fork := l.m.View().Index()
		key, head := l.loseHead(false)
		l.term++
		l.must(l.AdmitStore(t.Context(), "main", l.store))
		l.write(1100)
		if err := l.CheckCatalog(t.Context(), "main", l.store, []catalog.Key{key}); !errors.Is(err, ErrForeign) {
			t.Errorf("the catalog may be overwritten: %v", err)
		}
		l.must(l.Admit(t.Context()))
		if shared, forked := l.Fork(l.m.View(), key, head); !forked || shared != fork {
			t.Errorf("the fork is at %d (%v), want %d", shared, forked, fork)
		}
	})
}

func TestSilentStoreOnlyDelaysRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, began := newLeader(t), time.Now()
		l.must(errors.Join(l.Held(), l.Admit(t.Context())))
		if waited := time.Since(began); waited < storeWait || waited > storeWait+time.Second {
			t.Errorf("a request has waited for %v of virtual time", waited)
		}
	})
}

func TestNewerSegmentStopsASoleNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, finding := newLeader(t), errors.New("newer")
		if !errors.Is(l.NewerSegment("main", finding), finding) || !errors.Is(l.Held(), finding) {
			t.Errorf("the node continues: %v", l.Held())
		}
	})
}

func TestMarksAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		first := stampOf("", l.m.View(), stampedMarks)
		for range 2 * gallery.MaxHistoryMarks {
			l.term++
			l.write(3)
		}
		if n := len(l.m.View().Cluster().Marks); n != gallery.MaxHistoryMarks || len(l.Stamp(l.m.View())) > 8<<10 {
			t.Errorf("%d marks, and a stamp of %d bytes", n, len(l.Stamp(l.m.View())))
		}
		if got := l.standpoint(first, true).judgeHead(first); got != included {
			t.Errorf("the verdict on a head from before all marks is %d", got)
		}
	})
}

// The recovered node has just failed to reach the original, whose request then shows that the link is back.
func TestEarlierReleaseGetsNoResponseBeforeItWasAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		l.apply(&command.ClusterSetGeneration{Generation: 2})
		l.record.Store(&recoveryRecord{Recovery: Recovery{Generation: 2, Node: l.o.Self, Time: time.Now(), Former: []string{"b:1"}}})
		failed := l.contact("b:1", time.Now())
		time.Sleep(time.Second)
		old := request{Node: gallery.NodeID(id(2)), Generation: 1}
		if l.wouldFenceRival(t.Context(), old) || l.contact("b:1", recently()) == failed {
			t.Error("the silent original counts as running, or was not asked again")
		}

		l.learn("b:1", response{Leader: true, State: stamp{Node: old.Node, Generation: 1}})
		if !l.wouldFenceRival(t.Context(), old) || l.Split() == nil {
			t.Error("the running original is told to stop, or is not reported")
		}
	})
}

func TestSpans(t *testing.T) {
	var u uptime
	for _, second := range []int{1, 2, 10, 100, 101, 5000, 102} { // a short election, an outage and a wrong clock
		u.extend(at(second))
	}
	for second, want := range map[int]bool{0: false, 1: true, 5: true, 50: false, 100: true, 103: false, 5000: false} {
		if got := u.get().cover(at(second)); got != want {
			t.Errorf("second %d is covered: %v", second, got)
		}
	}
	for i := range 2 * maxSpans {
		u.extend(at(200 + 60*i))
	}
	if size := len(sign(signer("secret"), uptimeFile, u.get())); size >= 4096 {
		t.Errorf("the record has %d bytes", size)
	}
}

func TestCorruptRecoveryRecordEndsNoHold(t *testing.T) {
	l := newLeader(t)
	restart := func() error {
		g := New(l.o)
		defer g.Close()
		return g.Start(t.Context(), l, l)
	}
	l.must(l.o.writeRecovery(l.o.Dir, recoveryRecord{Recovery: Recovery{Generation: 1}, HeldBy: &rival{}}))
	l.must(restart())
	path := filepath.Join(l.o.Dir, recoveryFile)
	l.must(os.Truncate(path, 20))
	if restart() == nil {
		t.Error("the node has started without its record")
	}
	l.must(os.Remove(path))
	l.must(restart())
}
