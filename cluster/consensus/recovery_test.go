package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// recovered recovers a stopped node as the only voter, with one extra command, and starts it.
func (l *lab) recovered(m *member, commit bool) {
	l.t.Helper()
	r, err := Recover(Options{NodeID: m.id, Dir: m.dir, Machine: newLedger(), Logger: discard})
	if err != nil {
		l.t.Fatal(err)
	}
	if _, err := r.Apply([]byte("recovered")); err != nil {
		l.t.Error(err)
	}
	if commit {
		if err := r.Commit(m.id + ":raft"); err != nil {
			l.t.Error(err)
		}
	}
	if err := r.Close(); err != nil {
		l.t.Error(err)
	}
	l.start(m)
}

func has(m *member, entry string) bool {
	for _, v := range m.m.all() {
		if v == entry {
			return true
		}
	}
	return false
}

// Three of five voters are lost. The survivor with the shorter log and older term is recovered. The other survivor must
// follow it, also after a restart, when Raft loads the snapshot with the highest term.
func TestRecoveryWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabIn(t, t.TempDir(), 1, 5)
		l.write("together")
		l.settle()
		less := l.all[0]
		less.end(t)
		l.all = l.all[1:]
		l.write("without it")
		for range 5 {
			l.until("another leader", func() bool { m := l.leader(); return m != nil && m.TransferLeadership(t.Context()) == nil })
		}
		last := l.write("in a later term")
		l.until("everybody to have it", func() bool {
			return !slices.ContainsFunc(l.all, func(m *member) bool { return !has(m, "in a later term") })
		})
		more, lost := l.all[0], slices.Clone(l.all[1:])
		if err := more.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		for _, m := range lost {
			m.end(t)
		}

		l.all = []*member{less, more}
		l.recovered(less, true)
		if i := l.write("alone"); i <= last {
			t.Errorf("index %d is reused: the lost nodes had %d", i, last)
		}
		if err := less.AddStandby(t.Context(), more.id, more.id+":raft"); err != nil {
			t.Fatal(err)
		}
		l.equal()
		if !has(more, "together") || !has(more, "recovered") || !has(more, "alone") || has(more, "without it") {
			t.Errorf("the node that follows has %v", more.m.all())
		}
		more.end(t)
		l.start(more)
		l.equal()

		// One of the lost voters comes back with the old configuration.
		term := less.CurrentTerm()
		l.start(lost[0])
		l.all = append(l.all, lost[0])
		pause(60 * rtt)
		if l.leader() != less || less.CurrentTerm() != term {
			t.Errorf("a lost voter disrupted the leader: term %d, then %d", term, less.CurrentTerm())
		}
	})
}

// A recovery that is not committed must change nothing.
func TestRecoveryThatIsNotCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabIn(t, t.TempDir(), 1, 3)
		l.write("together")
		l.settle()
		for _, m := range l.all {
			m.end(t)
		}
		l.recovered(l.all[0], false)
		for _, m := range l.all[1:] {
			l.start(m)
		}
		l.write("and it goes on")
		l.equal()
		if has(l.all[0], "recovered") {
			t.Error("an uncommitted recovery took effect")
		}
		if all, err := l.all[0].Servers(); err != nil || len(all) != 3 {
			t.Errorf("servers %v, %v", all, err)
		}
	})
}

// Recover must find the entries after the snapshot, and the configuration.
func TestRecoverFindsEntriesAndServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabIn(t, t.TempDir(), 1, 3)
		l.write("before the snapshot")
		m := l.all[0]
		if err := m.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		l.write("behind it")
		l.settle()
		want, end, term := fmt.Sprint(m.m.all()), m.raft.LastIndex(), m.CurrentTerm()
		m.end(t)
		book := newLedger()
		r, err := Recover(Options{NodeID: m.id, Dir: m.dir, Machine: book, Logger: discard})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(book.all()); got != want {
			t.Errorf("the machine has %s, want %s", got, want)
		}
		if at := r.End(); at != (Position{end, term}) {
			t.Errorf("the log ends at %+v, want index %d of term %d", at, end, term)
		}
		if all := r.Servers(); len(all) != 3 || !all[0].Voter || all[0].Address != all[0].ID+":raft" {
			t.Errorf("servers: %+v", all)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		l.start(m)
	})
}

func TestRecoverRefuses(t *testing.T) {
	recover := func(dir string, m Machine) error {
		r, err := Recover(Options{NodeID: "a", Dir: dir, Machine: m, Logger: discard})
		if err == nil {
			err = r.Close()
		}
		return err
	}
	if err := recover(t.TempDir(), newLedger()); !errors.Is(err, ErrState) {
		t.Errorf("an empty directory: %v", err)
	}
	damaged := fill(t, 11, 20, 10)
	damageSnapshot(t, damaged)
	if err := recover(damaged, newLedger()); !errors.Is(err, ErrState) {
		t.Errorf("a damaged snapshot: %v", err)
	}
	halted := &broken{apply: func() any { return fatalResult{errTest} }}
	if err := recover(fill(t, 1, 3, 0), halted); !errors.Is(err, ErrState) {
		t.Errorf("failed state machine: %v", err)
	}
}

// A crash can leave the new snapshot next to the old log. The node must start from the snapshot.
func TestCrashBeforeTheOldLogIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabIn(t, t.TempDir(), 1, 3)
		l.write("together")
		l.settle()
		for _, m := range l.all {
			m.end(t)
		}
		m := l.all[0]
		l.all = l.all[:1]
		log := filepath.Join(m.dir, "log.db")
		before, err := os.ReadFile(log)
		if err != nil {
			t.Fatal(err)
		}
		r, err := Recover(Options{NodeID: m.id, Dir: m.dir, Machine: newLedger(), Logger: discard})
		if err != nil {
			t.Fatal(err)
		}
		term := r.next.Term
		if err := errors.Join(r.Commit(m.id+":raft"), r.Close()); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(log, before, 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := openStores(Options{Dir: m.dir, OnFatal: func(err error) { t.Error(err) }, Logger: discard})
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.SetUint64([]byte("CurrentTerm"), term), s.close()); err != nil { // Commit writes the term first
			t.Fatal(err)
		}
		l.start(m)
		l.write("alone")
		if !has(m, "together") {
			t.Errorf("the node has %v", m.m.all())
		}
	})
}

// Each recovery from the same state must continue at a unique position beyond the old log, even with a wrong clock.
func TestRecoveriesGetUniquePositions(t *testing.T) {
	first := time.Date(2026, 12, 23, 0, 0, 0, 0, time.UTC)
	for name, old := range map[string]Position{
		"the first":              {5000, 7},
		"one more":               after(Position{5000, 7}, first.Add(-time.Hour)),
		"a clock that is behind": {1 << 51, 1 << 51},
	} {
		a, b := after(old, first), after(old, first.Add(time.Millisecond))
		if a.Index <= old.Index || a.Term <= old.Term || a.Index >= 1<<53 {
			t.Errorf("%s: after %v comes %v", name, old, a)
		}
		if behind := old.Index == 1<<51; behind != (a == b) {
			t.Errorf("%s: two recoveries continue at %v and %v", name, a, b)
		}
		if c := after(old, time.Time{}); c.Index <= old.Index || c.Term <= old.Term {
			t.Errorf("%s: after %v comes %v where the clock has no time", name, old, c)
		}
	}
}
