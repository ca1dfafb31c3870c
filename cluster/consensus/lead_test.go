package consensus

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// taskRecorder records the runs of the leader tasks on all nodes.
type taskRecorder struct {
	mu      sync.Mutex
	running []string
	begun   []string
}

func (d *taskRecorder) run(id string, body func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		d.mu.Lock()
		d.running, d.begun = append(d.running, id), append(d.begun, id)
		d.mu.Unlock()
		defer func() {
			d.mu.Lock()
			d.running = slices.DeleteFunc(d.running, func(s string) bool { return s == id })
			d.mu.Unlock()
		}()
		return body(ctx)
	}
}

func (d *taskRecorder) snapshot() (running, begun []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.running), slices.Clone(d.begun)
}

func untilEnd(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// lead runs the leader tasks on all nodes until the test ends.
func (l *lab) lead(d *taskRecorder, body func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	for _, m := range l.all {
		work.Go(func() {
			if err := m.Lead(ctx, d.run(m.id, body)); err != nil {
				l.t.Errorf("Lead: %v", err)
			}
		})
	}
	l.t.Cleanup(func() { cancel(); work.Wait() })
}

func TestLeaderTasksFollowLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3)
		var d taskRecorder
		l.lead(&d, untilEnd)
		old := l.leader()
		l.until("leader tasks", func() bool { r, _ := d.snapshot(); return slices.Equal(r, []string{old.id}) })
		l.net.Isolate(old.id)
		l.write("after", old)
		next := l.leader(old)
		l.until("tasks of the next leader", func() bool { r, _ := d.snapshot(); return slices.Equal(r, []string{next.id}) })
		l.net.HealAll()
		l.settle()
		if r, b := d.snapshot(); !slices.Equal(r, []string{next.id}) || !slices.Equal(b, []string{old.id, next.id}) {
			t.Errorf("leader tasks are running on %v, were started on %v", r, b)
		}
	})
}

func TestFailedLeaderTasksTransferLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3)
		old := l.leader()
		var d taskRecorder
		var once sync.Once
		l.lead(&d, func(ctx context.Context) (err error) {
			once.Do(func() { err = errTest })
			if err == nil {
				err = untilEnd(ctx)
			}
			return err
		})
		l.until("another leader's tasks", func() bool { r, _ := d.snapshot(); return len(r) == 1 && r[0] != old.id })
	})
}

func TestFailedLeaderTasksRestartOnSingleNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 1)
		var d taskRecorder
		times := 0 // needs no lock, because runs do not overlap
		l.lead(&d, func(ctx context.Context) error {
			if times++; times < 3 {
				return errTest
			}
			return untilEnd(ctx)
		})
		l.until("the third time", func() bool { r, b := d.snapshot(); return len(r) == 1 && len(b) == 3 })
	})
}

func TestProposeReportsOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3)
		m := l.leader()
		if _, _, err := m.Propose(t.Context(), make([]byte, MaxCommand+1)); !errors.Is(err, ErrTooLarge) {
			t.Errorf("a large command: %v", err)
		}
		if _, _, err := m.Propose(t.Context(), make([]byte, MaxCommand)); err != nil {
			t.Errorf("the largest command: %v", err)
		}
		for _, f := range l.all {
			if f != m {
				if _, _, err := f.Propose(t.Context(), []byte("x")); !errors.Is(err, ErrNotLeader) {
					t.Errorf("on a follower: %v", err)
				}
				if id, err := f.WaitLeader(t.Context()); err != nil || id != m.id {
					t.Errorf("WaitLeader = %q, %v", id, err)
				}
				if id, addr, ok := f.Leader(); !ok || id != m.id || addr != m.id+":raft" {
					t.Errorf("Leader = %q, %q, %v", id, addr, ok)
				}
			}
		}
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if _, _, err := m.Propose(canceled, []byte("x")); !errors.Is(err, context.Canceled) {
			t.Errorf("with a canceled context: %v", err)
		}
		l.net.Isolate(m.id)
		short, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if _, _, err := m.Propose(short, []byte("x")); !errors.Is(err, ErrUnknownOutcome) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("while cut off, for a moment: %v", err)
		}
		if _, _, err := m.Propose(t.Context(), []byte("x")); !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("while cut off: %v", err)
		}
	})
}

// A shorter lease would depose a busy leader that no follower has missed.
func TestLeaseLastsAsLongAsFollowersWait(t *testing.T) {
	for _, d := range []time.Duration{0, time.Millisecond, 100 * time.Millisecond, 300 * time.Millisecond} {
		var c raft.Config
		if timings(d, &c); c.LeaderLeaseTimeout != c.HeartbeatTimeout || c.LeaderLeaseTimeout < max(time.Second, 10*d) {
			t.Errorf("rtt %v: lease %v, heartbeat timeout %v", d, c.LeaderLeaseTimeout, c.HeartbeatTimeout)
		}
		_, err := Open(t.Context(), Options{NodeID: "a", RTT: d, Transport: failingTransport, Machine: newLedger(), Logger: discard})
		if !errors.Is(err, errTest) { // the timings were accepted
			t.Errorf("rtt %v: %v", d, err)
		}
	}
}

// Options.Begin must run once per term, concurrently with the barrier, and finish before the leader does anything else.
func TestBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3)
		old := l.leader()
		var voters [][]string
		var began, done time.Time
		for _, m := range l.all {
			m.mu.Lock()
			m.o.Begin = func(_ context.Context, v []string) {
				voters, began = append(voters, v), time.Now()
				pause(10 * rtt)
				done = time.Now()
			}
			m.mu.Unlock()
		}
		l.net.Isolate(old.id)
		l.until("the next leader", func() bool { return l.leader(old) != nil })
		next := l.leader(old)
		var work sync.WaitGroup
		for range 3 {
			work.Go(func() {
				if err := next.Settle(t.Context()); err != nil || done.IsZero() {
					t.Errorf("Settle returned before Begin finished: %v", err)
				}
			})
		}
		work.Wait()
		if d := time.Since(began); d != 10*rtt {
			t.Errorf("with the barrier it took %s, and %s without", d, 10*rtt)
		}
		if len(voters) != 1 || len(voters[0]) != 2 || slices.Contains(voters[0], next.id) {
			t.Errorf("%s began with %v", next.id, voters)
		}
	})
}
