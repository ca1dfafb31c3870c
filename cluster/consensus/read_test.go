package consensus

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/testing/harness/scale"
)

// history knows the highest index whose write was acknowledged.
type history struct {
	mu     sync.Mutex
	acked  uint64
	writes int
	reads  int
	failed int
}

func (h *history) last() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.acked
}

func (h *history) wrote(i uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.acked = max(h.acked, i)
	h.writes++
}

func (h *history) read(ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if ok {
		h.reads++
	} else {
		h.failed++
	}
}

// Every node writes and reads for a minute while links are partitioned and healed at random. A successful read must see
// all writes that were acknowledged before it began (M1).
func TestReadsAreNeverStale(t *testing.T) {
	var all history
	for _, seed := range seeds(t, scale.Of(5, 15)) {
		synctest.Test(t, func(t *testing.T) {
			h := partitionedReads(t, seed)
			all.writes, all.reads, all.failed = all.writes+h.writes, all.reads+h.reads, all.failed+h.failed
		})
	}
	t.Logf("%d writes, %d reads, %d reads refused", all.writes, all.reads, all.failed)
	if all.writes == 0 || all.reads == 0 || all.failed == 0 {
		t.Error("the scenario under test did not occur")
	}
}

func partitionedReads(t *testing.T, seed uint64) *history {
	l := newLab(t, seed, 3)
	h := &history{}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var work sync.WaitGroup
	for i, m := range l.all {
		work.Go(func() { l.writeFor(ctx, m, h, rand.New(rand.NewPCG(seed, uint64(i)))) })
		for j := range 3 {
			work.Go(func() { l.readFor(ctx, m, h, rand.New(rand.NewPCG(seed, uint64(10+10*i+j)))) })
		}
	}
	work.Go(func() { l.disturb(ctx, rand.New(rand.NewPCG(seed, 100))) })
	work.Wait()
	l.net.HealAll()
	l.equal()
	return h
}

func (l *lab) writeFor(ctx context.Context, m *member, h *history, r *rand.Rand) {
	for ctx.Err() == nil {
		bounded, cancel := context.WithTimeout(ctx, 2*time.Second)
		if _, i, err := m.Propose(bounded, []byte(m.id)); err == nil {
			h.wrote(i)
		}
		cancel()
		pause(time.Duration(r.Int64N(int64(200 * time.Millisecond))))
	}
}

func (l *lab) readFor(ctx context.Context, m *member, h *history, r *rand.Rand) {
	for ctx.Err() == nil {
		before := h.last()
		bounded, cancel := context.WithTimeout(ctx, 2*time.Second)
		i, err := m.ReadIndex(bounded, m.ask)
		cancel()
		h.read(err == nil)
		if err == nil && i < before {
			l.t.Errorf("seed %d: node %s: a read gave index %d after the write at %d was acknowledged", l.seed, m.id, i, before)
		}
		pause(time.Duration(r.Int64N(int64(100 * time.Millisecond))))
	}
}

// disturb injects one partition at a time. The worst case for reads is a leader that is partitioned during a leadership
// transfer, because its successor is elected before its lease expires.
func (l *lab) disturb(ctx context.Context, r *rand.Rand) {
	for ctx.Err() == nil {
		pause(time.Duration(r.Int64N(int64(4 * time.Second))))
		l.net.HealAll()
		a, b := l.names[r.IntN(len(l.names))], l.names[r.IntN(len(l.names))]
		m := l.leader()
		switch r.IntN(5) {
		case 0:
			l.net.Cut(a, b)
		case 1:
			l.net.Isolate(a)
		case 2:
			if m != nil {
				l.net.Isolate(m.id)
			}
		case 3:
			if m != nil {
				bounded, cancel := context.WithTimeout(ctx, time.Duration(r.Int64N(int64(2*rtt))))
				_ = m.TransferLeadership(bounded) // continues after the timeout
				cancel()
				l.net.Isolate(m.id)
			}
		}
	}
}

func TestReadOnPartitionedLeaderFailsFast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3)
		old := l.leader()
		if _, err := old.ReadIndex(t.Context(), old.ask); err != nil {
			t.Fatal(err)
		}
		l.net.Isolate(old.id)
		start := time.Now()
		_, err := old.ReadIndex(t.Context(), old.ask)
		if !errors.Is(err, ErrNotLeader) {
			t.Errorf("ReadIndex: %v, want ErrNotLeader", err)
		}
		lease := old.raft.ReloadableConfig().HeartbeatTimeout // responses that were on their way extend it by a round trip
		if took := time.Since(start); took > lease+rtt {
			t.Errorf("it took %v to refuse, want about the lease's %v", took, lease)
		}
		for _, m := range l.all {
			if m != old {
				if _, err := m.ReadIndex(t.Context(), m.ask); !errors.Is(err, ErrNotLeader) {
					t.Errorf("follower %s: %v", m.id, err)
				}
			}
		}
	})
}

// Voters in a later term may have elected another leader, whose writes this node has not seen.
func TestVotersOfAnotherTermConfirmNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3)
		old := l.leader()
		for later, want := range map[uint64]error{0: nil, 1: ErrNotLeader} {
			_, err := old.ReadIndex(t.Context(), func(ctx context.Context, id string) (uint64, error) {
				term, err := old.ask(ctx, id)
				return term + later, err
			})
			if !errors.Is(err, want) {
				t.Errorf("voters %d terms ahead: %v, want %v", later, err, want)
			}
		}
	})
}

func TestReadersShareARound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3)
		m := l.leader()
		asked := make(chan string, 1000)
		ask := func(ctx context.Context, id string) (uint64, error) {
			asked <- id
			return m.ask(ctx, id)
		}
		want := l.write("seen")
		var work sync.WaitGroup
		for range 200 {
			work.Go(func() {
				if i, err := m.ReadIndex(t.Context(), ask); err != nil || i != want {
					t.Errorf("ReadIndex = %d, %v, want %d", i, err, want)
				}
			})
		}
		work.Wait()
		if n := len(asked); n > 8 {
			t.Errorf("200 readers asked %d times, want a few rounds", n)
		}
	})
}

// The read index must be that of a command, because the state machine never sees other entries.
func TestReadIndexIsACommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3)
		want := l.write("last")
		if err := l.leader().TransferLeadership(t.Context()); err != nil { // adds more internal Raft entries
			t.Fatal(err)
		}
		var got uint64
		l.until("a read", func() bool {
			m := l.leader()
			if m == nil {
				return false
			}
			i, err := m.ReadIndex(t.Context(), m.ask)
			got = i
			return err == nil
		})
		if got != want {
			t.Errorf("ReadIndex = %d, want the last command, %d", got, want)
		}
	})
}

func TestReadIndexLetsTheSlowestVoterRespond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3)
		l.write("first")
		m, fast, late := l.leader(), make(chan bool, 1), make(chan error, 1)
		fast <- true
		_, err := m.ReadIndex(t.Context(), func(ctx context.Context, voter string) (uint64, error) {
			select {
			case <-fast:
			case <-time.After(time.Second):
				late <- ctx.Err()
			}
			return m.ask(ctx, voter)
		})
		if canceled := <-late; err != nil || canceled != nil {
			t.Errorf("the read returned %v, and the slow request ended with %v", err, canceled)
		}
	})
}
