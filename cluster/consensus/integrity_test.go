package consensus

import (
	"encoding/binary"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}

// tryOpen runs all checks of Open. It returns the replayed state if they pass.
func tryOpen(t *testing.T, dir string) (map[uint64]string, error) {
	machine := newLedger()
	_, err := Open(t.Context(), Options{NodeID: "a", Dir: dir, RTT: rtt, Machine: machine, Logger: discard, Began: true,
		Transport: failingTransport, OnFatal: func(error) {}})
	if errors.Is(err, errTest) {
		return machine.all(), nil
	}
	return nil, err
}

func TestDamagedLogFileLosesNoWriteSilently(t *testing.T) {
	var dir string
	var want map[uint64]string
	synctest.Test(t, func(bubbleT *testing.T) {
		l := newLabIn(bubbleT, t.TempDir(), 1, 1)
		for range 12 {
			l.write(strings.Repeat("x", 1000))
		}
		dir, want = copyDir(t, l.all[0].dir), l.all[0].m.all() // as after kill -9
	})
	path := filepath.Join(dir, "log.db")
	intact, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	record, err := os.ReadFile(filepath.Join(dir, appliedFileName))
	if err != nil {
		t.Fatal(err)
	}
	refused := func(content []byte) bool {
		t.Helper()
		damaged := t.TempDir()
		err := errors.Join(os.WriteFile(filepath.Join(damaged, "log.db"), content, 0o600),
			os.WriteFile(filepath.Join(damaged, appliedFileName), record, 0o600))
		if err != nil {
			t.Fatal(err)
		}
		got, err := tryOpen(t, damaged)
		if err == nil && !maps.Equal(got, want) || err != nil && !errors.Is(err, ErrState) {
			t.Fatalf("%d of %d writes, error %v", len(got), len(want), err)
		}
		return err != nil
	}
	flipped := func(offset int) []byte {
		content := append([]byte(nil), intact...)
		content[offset] ^= 0x40
		return content
	}
	if refused(intact) {
		t.Fatal("the intact log was refused")
	}
	const rootOffset, highWaterOffset, txOffset = 32, 56, 64 // in a meta page
	pageSize := os.Getpagesize()
	older, newer := 0, pageSize
	if binary.NativeEndian.Uint64(intact[txOffset:]) > binary.NativeEndian.Uint64(intact[pageSize+txOffset:]) {
		older, newer = newer, older
	}
	if !refused(flipped(newer+rootOffset)) || refused(flipped(older+rootOffset)) {
		t.Error("only damage to the newer meta page loses a write and must be refused")
	}
	used := int(binary.NativeEndian.Uint64(intact[newer+highWaterOffset:])) * pageSize
	for _, size := range []int{0, 100, pageSize, 2 * pageSize, used / 2, used - 1} {
		if !refused(intact[:size]) {
			t.Errorf("a log truncated to %d of %d bytes was accepted", size, used)
		}
	}
	for page := 2 * pageSize; page < used; page += pageSize {
		for _, offset := range []int{0, 8, 11, 15, 23, 100} { // id, type, count, length, first element, content
			refused(flipped(page + offset))
		}
	}
}

func TestRecoveryAcceptsALogThatLostItsEnd(t *testing.T) {
	dir := fill(t, 1, 5, 0)
	s, err := openStores(Options{Dir: dir, Logger: discard})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.SetUint64([]byte("CurrentTerm"), 1), s.applied.store(Position{6, 1}), s.close()); err != nil {
		t.Fatal(err)
	}
	if _, err := tryOpen(t, dir); !errors.Is(err, ErrState) || !strings.Contains(err.Error(), "operator recover") {
		t.Fatalf("open: %v", err)
	}
	recoverAlone(t, dir)
}

// recoverAlone recovers a directory and checks that it opens afterwards.
func recoverAlone(t *testing.T, dir string) {
	t.Helper()
	r, err := Recover(Options{NodeID: "a", Dir: dir, Machine: newLedger(), Logger: discard})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.Commit("a:raft"), r.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := tryOpen(t, dir); err != nil {
		t.Fatalf("open after the recovery: %v", err)
	}
}

func TestNodeStopsBeforeItsAppliedEntriesAreOverwritten(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := newLabIn(t, t.TempDir(), 1, 3)
			holder, rolledBack, absent := l.all[0], l.all[1], l.all[2]
			if l.leader() != holder {
				t.Fatal("the first node does not lead")
			}
			rolledBack.end(t)
			vmSnapshot := copyDir(t, rolledBack.dir)
			l.start(rolledBack)
			// No election may follow the snapshot. A forgotten vote allows two leaders in one term, which only the
			// nodes' hash check can detect.
			reconnected := l.write("reconnected")
			l.until("the voter's return", func() bool { return rolledBack.m.all()[reconnected] != "" })
			l.net.Isolate(absent.id)
			index := l.write("acknowledged", absent)
			l.net.Isolate(holder.id)
			rolledBack.end(t)
			if restarted {
				holder.end(t)
				l.start(holder)
			}
			stopped := make(chan error, 1)
			holder.stores.fatal = func(err error) { stopped <- err }
			l.net.HealAll()
			l.net.Isolate(holder.id)
			rolledBack.dir = vmSnapshot
			l.start(rolledBack)
			l.write("other history", holder)

			l.net.HealAll()
			l.until("the node stops", func() bool { return len(stopped) > 0 })
			if err := <-stopped; !strings.Contains(err.Error(), "members remove") || holder.m.all()[index] != "acknowledged" {
				t.Errorf("stopped with %v and state %v", err, holder.m.all())
			}
			holder.end(t)
			holder.Node = nil
			l.all = l.all[1:]
			l.write("the majority continues")
			if _, err := tryOpen(t, holder.dir); err == nil || !strings.Contains(err.Error(), "members remove") {
				t.Errorf("restart: %v", err)
			}
			recoverAlone(t, holder.dir)
		})
	}
}
