package consensus

import (
	"context"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestRestartWithoutQuorumResumesAppliedState(t *testing.T) {
	for _, withSnapshot := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := newLabIn(t, t.TempDir(), 1, 3)
			m := l.leader()
			if withSnapshot {
				if err := m.raft.Snapshot().Error(); err != nil {
					t.Fatal(err)
				}
			}
			committed := l.write("committed")
			want := m.m.all()
			l.net.Isolate(m.id)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			if _, _, err := m.Propose(ctx, []byte("uncommitted")); err == nil || m.Stats().Last <= committed {
				t.Fatalf("the log has no uncommitted entry: %v", err)
			}
			m.end(t)
			l.start(m)
			if got := m.m.all(); !maps.Equal(got, want) || !m.Resumed() {
				t.Errorf("snapshot %v: state %v (resumed %v), want %v", withSnapshot, got, m.Resumed(), want)
			}
			l.write("meanwhile", m)
			l.net.HealAll()
			l.equal()
		})
	}
}

func TestRestartWithoutValidAppliedIndexIsNotResumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabIn(t, t.TempDir(), 1, 1)
		m := l.all[0]
		for name, damage := range map[string]func(string) error{
			"missing": os.Remove,
			"zeroed":  func(path string) error { return os.WriteFile(path, make([]byte, 20), 0o600) },
		} {
			m.end(t)
			if err := damage(filepath.Join(m.dir, appliedFileName)); err != nil {
				t.Fatal(err)
			}
			l.start(m)
			if m.Resumed() || len(m.m.all()) != 0 {
				t.Errorf("%s: resumed %v with state %v", name, m.Resumed(), m.m.all())
			}
			l.settle()
		}
		m.end(t)
		l.start(m)
		if !m.Resumed() {
			t.Error("the record was not rewritten")
		}
	})
}

func TestReplayedEntriesAreSkippedAndDeferSnapshots(t *testing.T) {
	st, err := openStores(Options{})
	if err != nil {
		t.Fatal(err)
	}
	machine := newLedger()
	f := &durableFSM{fsm: &fsm{m: machine}, stores: st, replayed: 2}
	f.ApplyBatch([]*raft.Log{{Index: 1}})
	if _, err := f.Snapshot(); err == nil {
		t.Error("the state of index 2 was snapshotted as index 1")
	}
	f.ApplyBatch([]*raft.Log{{Index: 2}, {Index: 3, Data: []byte("new")}, {Index: 4, Type: raft.LogConfiguration}})
	if _, err := f.Snapshot(); err != nil || !maps.Equal(machine.all(), map[uint64]string{3: "new"}) {
		t.Errorf("applied %v, snapshot error %v", machine.all(), err)
	}
}

func TestAppliedIndexIsNotTrustedAfterARollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabIn(t, t.TempDir(), 1, 1)
		m := l.all[0]
		l.write("token created")
		path := filepath.Join(m.dir, appliedFileName)
		beforeRollback, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		l.write("token revoked")
		want := m.m.all()
		m.end(t)
		// The older release leaves the file as it found it.
		if err := os.WriteFile(path, beforeRollback, 0o600); err != nil {
			t.Fatal(err)
		}
		l.start(m)
		if m.Resumed() {
			t.Errorf("resumed with %v after it had applied %v", m.m.all(), want)
		}
		l.settle()
		want = m.m.all()
		m.end(t)
		l.start(m)
		if got := m.m.all(); !m.Resumed() || !maps.Equal(got, want) {
			t.Errorf("after catching up: state %v (resumed %v), want %v", got, m.Resumed(), want)
		}
	})
}

func TestInterruptedCatchUpIsNotResumed(t *testing.T) {
	log := []*raft.Log{
		{Index: 1, Term: 1, Data: []byte("token created")},
		{Index: 2, Term: 1, Data: []byte("token revoked")},
		{Index: 3, Term: 2, Type: raft.LogNoop},
	}
	for name, tc := range map[string]struct {
		delivered []*raft.Log
		resumed   bool
	}{
		"interrupted": {log[:1], false},
		"finished":    {log[:2], true},
	} {
		st, err := openStores(Options{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer st.close()
		start := func() (*durableFSM, bool) {
			f := &durableFSM{fsm: &fsm{m: newLedger()}, stores: st}
			resumed, err := f.replay()
			if err != nil {
				t.Fatal(err)
			}
			return f, resumed
		}
		// The older release wrote the commands, and recorded nothing.
		if err := st.checked.StoreLogs(log[:2]); err != nil {
			t.Fatal(err)
		}
		f, _ := start()
		if err := st.StoreLog(log[2]); err != nil {
			t.Fatal(err)
		}
		f.ApplyBatch(tc.delivered)
		if _, resumed := start(); resumed != tc.resumed {
			t.Errorf("%s: resumed %v", name, resumed)
		}
	}
}
