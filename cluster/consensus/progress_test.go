package consensus

import (
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"loggia/testing/harness/simnet"
)

var largeEntry = strings.Repeat("x", MaxCommand)

// stallLinks lets only small messages pass from one node to some others.
func (l *lab) stallLinks(from *member, to ...*member) {
	for _, m := range to {
		l.net.Shape(from.id, m.id, simnet.Shape{Burst: 8000})
	}
}

// offer proposes a command and waits for a second, whatever becomes of it.
func (m *member) offer(data string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if m != nil {
		_, _, _ = m.Propose(ctx, []byte(data))
	}
	<-ctx.Done()
}

func TestLeaderThatCannotCommitYields(t *testing.T) {
	for _, voters := range []int{3, 5} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, 1, voters)
			first, kept := l.leader(), l.write("acknowledged")
			l.stallLinks(first, l.all[voters/2:]...) // of 5 voters, one follower still takes entries
			first.offer(largeEntry)
			for range 45 {
				first.offer("small")
			}
			if first.IsLeader() || first.Progress().Yielded.IsZero() {
				t.Fatalf("%d voters: the node has not yielded: %+v", voters, first.Progress())
			}
			l.write(largeEntry)
			l.settle()
			if l.equal(); l.leader().m.all()[kept] != "acknowledged" {
				t.Error("an acknowledged write is gone")
			}
		})
	}
}

func TestLeaderStaysIfNobodyCouldSucceedIt(t *testing.T) {
	for _, voters := range []int{1, 2, 3} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, 1, voters)
			first, term := l.leader(), l.leader().CurrentTerm()
			l.net.Isolate("c")
			l.stallLinks(first, l.all...)
			first.offer(largeEntry)
			pause(2 * time.Minute)
			if p := first.Progress(); !first.leads(term) || !p.Yielded.IsZero() || (p.Stalled > time.Minute) != (voters > 1) {
				t.Errorf("%d voters: %+v, %+v", voters, first.Stats(), p)
			}
		})
	}
}

func TestYieldsBackOffIfSuccessorsStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, yields := newLab(t, 1, 3), map[time.Time]bool{}
		for _, m := range l.all {
			l.stallLinks(m, l.all...)
		}
		for range 60 {
			l.leader().offer(largeEntry)
			pause(9 * time.Second)
			for _, m := range l.all {
				yields[m.Progress().Yielded] = true
			}
		}
		if n := len(yields) - 1; n < 4 || n > 9 { // without backoff there would be 15
			t.Errorf("%d yields in 10 minutes", n)
		}
	})
}

// Both followers need more than a minute for the backlog, and a full append would miss its deadline.
func TestSlowLinksCauseNoElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3)
		first, term := l.leader(), l.leader().CurrentTerm()
		for _, m := range l.all {
			l.net.Shape(first.id, m.id, simnet.Shape{Rate: 250_000, Delay: rtt})
		}
		var writes sync.WaitGroup
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		for range 2 * maxAppend {
			writes.Go(func() { _, _, _ = first.Propose(ctx, []byte(largeEntry)) })
		}
		writes.Wait()
		if !first.leads(term) || len(first.m.all()) < 2*maxAppend {
			t.Fatalf("%+v, %+v", first.Stats(), first.Progress())
		}
		l.settle()
		l.equal()
	})
}

func TestSlowSnapshotIsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 1)
		first := l.leader()
		for range 64 {
			l.write(largeEntry)
		}
		conf := first.raft.ReloadableConfig()
		conf.TrailingLogs = 1
		if first.raft.ReloadConfig(conf) != nil || first.raft.Snapshot().Error() != nil {
			t.Fatal("no snapshot")
		}
		late := l.add("b", "")
		l.net.Shape("a", "b", simnet.Shape{Rate: 40_000})
		if err := first.AddStandby(t.Context(), "b", "b:raft"); err != nil {
			t.Fatal(err)
		}
		pause(40 * time.Second)
		if idle := time.Since(late.Progress().Received); len(late.m.all()) > 0 || idle > 10*time.Second {
			t.Errorf("%d entries, and nothing received for %v", len(late.m.all()), idle)
		}
		l.until("the snapshot", func() bool { return len(late.m.all()) > 64 })
	})
}

func TestRepeatedStartOfASnapshotIsNoProgress(t *testing.T) {
	p := &progress{snapshots: map[raft.ServerID]snapshotMark{}}
	for i, attempt := range []struct {
		bytes int
		moves bool
	}{{4000, true}, {4000, false}, {100, false}, {5000, true}} {
		p.Received = time.Time{}
		_, _ = io.Copy(io.Discard, &snapshotMeter{Reader: strings.NewReader(largeEntry[:attempt.bytes]), progress: p, at: snapshotMark{index: 7}})
		if p.Received.IsZero() == attempt.moves {
			t.Errorf("attempt %d: %+v", i, p.Progress)
		}
	}
}
