package replication

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
	"loggia/node/raftclient"
	"loggia/transfer/buffer"
)

func TestSilentSourceKeepsOneLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		defer r.stop()
		r.silent.Store(true)
		r.start(1)
		for n := range 4 {
			r.publish(n+1, "")
			time.Sleep(time.Second)
		}
		r.wantClaims(1, 1, 2)
		time.Sleep(stallTime)
		r.wantClaims(1, 1, 2, 3, 4)
		if r.probes.Load() == 0 {
			t.Error("the link of the stalled jobs was not tested")
		}

		r.loops[0].o.Links.Failed(node(100), gallery.ErrUnavailable)
		time.Sleep(stallTime)
		r.wantClaims(1, 1)
		before := r.Entries()
		time.Sleep(20 * Beat)
		if n := r.Entries() - before; n > 20 {
			t.Errorf("%d entries, want only the 20 checkpoints", n)
		}

		r.loops[0].o.Links.Succeeded(node(100), 0)
		time.Sleep(time.Second)
		r.wantClaims(1, 1, 2, 3)
	})
}

func TestJobBesideAStalledOnePrefersSpareMemory(t *testing.T) {
	for _, stalls := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newHarness(t, 1)
			defer r.stop()
			r.silent.Store(stalls)
			r.start(1)
			for n := range 2 {
				r.publish(n+1, "")
				time.Sleep(2 * stallTime)
			}
			l := r.loops[0]
			l.mu.Lock()
			defer l.mu.Unlock()
			if got := l.jobs[r.Replica(2).Key].extra; got != stalls {
				t.Errorf("got %v, want %v", got, stalls)
			}
		})
	}
}

func TestReplicaWaitsForTheReindexAfterARecovery(t *testing.T) {
	now := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		unsure, failed bool
		priority       gallery.Priority
		waited         time.Duration
		want           string
	}{
		"reindexing": {unsure: true, want: "d: the store is rebuilding its index"},
		"reindexed":  {want: "start d"},
		"failed":     {unsure: true, failed: true, want: "start d"},
		"urgent":     {unsure: true, priority: gallery.PriorityHigh, want: "start d"},
		"too slow":   {unsure: true, waited: reindexTimeout, want: "start d"},
	} {
		r, s := newHarness(t, 1), state.New()
		row := &gallery.Replica{Key: gallery.ReplicaKey{Disk: "d", Region: "b"}, Store: controllertest.Store(2), Priority: c.priority}
		tx := s.Begin(1, 1, now)
		state.Put(tx, row)
		state.Put(tx, &gallery.Cluster{Recovered: now.Add(-time.Hour)})
		state.Put(tx, &gallery.Repository{Key: row.Repository(), Unsure: c.unsure, Checked: &gallery.Check{Failed: c.failed, Ended: now}})
		r.Must(tx.Commit())
		l := New(Options{Region: "b", Repos: r.repos, Pool: buffer.New(0)})
		l.observe(s.View(), now)
		later, _ := l.observe(s.View(), now.Add(c.waited))
		if got := describeDecision(decide(later)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		r.stop()
	}
}

func TestLeaseMovesToTheNodeThatReachesTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 2)
		defer r.stop()
		r.silent.Store(true)
		r.publish(1, "")
		r.start(1)
		time.Sleep(time.Second)
		r.start(2)
		r.wantClaims(1, 1)
		r.loops[0].o.Links.Failed(node(100), gallery.ErrUnavailable)
		time.Sleep(stallTime)
		r.publish(2, "")
		time.Sleep(2 * handoffDelay)
		r.wantClaims(2, 1, 2)
	})
}

// lateState holds each step back after it has taken its view.
type lateState struct{ raftclient.State }

const stepDelay = 100 * time.Millisecond

func (s lateState) Watched() (*state.View, *state.Watch) {
	defer time.Sleep(stepDelay)
	return s.State.Watched()
}

// endJobsDuringAStep makes each job of the first loop end between the view of a step and its decision. It counts the claims.
func (r *harness) endJobsDuringAStep() *atomic.Int64 {
	var claims atomic.Int64
	r.state = lateState{r.Machine}
	r.Before = func(c command.Command) {
		switch c.(type) {
		case *command.ReplicaClaim:
			claims.Add(1)
		case *command.ReplicaRelease, *command.ReplicaFail:
			time.Sleep(3 * stepDelay)
			r.loops[0].Poke()
			time.Sleep(stepDelay / 2)
		}
	}
	return &claims
}

func TestOldViewDoesNotUndoAHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 2)
		defer r.stop()
		r.endJobsDuringAStep()
		r.silent.Store(true)
		r.publish(1, "")
		r.start(1)
		time.Sleep(time.Second)
		r.loops[0].o.Links.Failed(node(100), gallery.ErrUnavailable)
		time.Sleep(stallTime + handoffDelay)
		r.wantClaims(1)
		r.start(2)
		time.Sleep(time.Second)
		r.wantClaims(2, 1)
	})
}

func TestOldViewDoesNotSkipTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		defer r.stop()
		claims := r.endJobsDuringAStep()
		r.fault = errors.New("the store is down")
		r.publish(1, "")
		r.start(1)
		for r.Replica(1).NextRetry.IsZero() {
			time.Sleep(stepDelay / 10)
		}
		time.Sleep(2 * stepDelay)
		if got := claims.Load(); got != 1 {
			t.Errorf("%d claims before the retry is due, want 1", got)
		}
	})
}

func TestReturningLinkEndsTheBackoff(t *testing.T) {
	for reason, want := range map[gallery.Reason][]int{gallery.ReasonUnreachable: {1}, gallery.ReasonStoreFull: nil} {
		synctest.Test(t, func(t *testing.T) {
			r := newHarness(t, 1)
			defer r.stop()
			r.publish(1, "")
			r.Do(&command.ReplicaFail{Replica: r.Replica(1).Key, Final: true, Reason: reason, Error: "no", NextRetry: time.Now().Add(time.Hour)})
			r.start(1)
			time.Sleep(time.Second)
			r.loops[0].o.Links.Failed(node(100), gallery.ErrUnavailable)
			time.Sleep(5 * time.Second)
			r.wantClaims(1)
			r.loops[0].o.Links.Succeeded(node(100), 0)
			time.Sleep(time.Second)
			r.wantClaims(1, want...)
		})
	}
}
