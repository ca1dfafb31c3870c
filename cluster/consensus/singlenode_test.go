package consensus

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"loggia/testing/harness/simnet"
)

// alone starts a single-voter cluster on disk and waits until it accepts writes. Fatal errors are collected in end.
func alone(t *testing.T, log *slog.Logger, end *fatals) *Node {
	t.Helper()
	host := simnet.New(1, rtt).Host("a")
	in, err := host.Listen("raft")
	if err != nil {
		t.Fatal(err)
	}
	dial := func(ctx context.Context, addr, _ string) (net.Conn, error) { return host.Dial(ctx, addr) }
	n, err := Open(t.Context(), Options{NodeID: "a", Address: "a:raft", Dir: t.TempDir(), RTT: rtt, Machine: newLedger(),
		Logger: log, Transport: StreamTransport(in, dial), OnFatal: end.add})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(context.Background()); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	if err := n.Bootstrap(); err != nil {
		t.Fatal(err)
	}
	if _, err := n.WaitLeader(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := n.Settle(t.Context()); err != nil {
		t.Fatal(err)
	}
	return n
}

// A failed write must not be reported as having had no effect. If it reached the disk, it is committed on restart.
func TestOutcomeOfAFailedWriteIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var end fatals
		n := alone(t, discard, &end)
		if err := n.stores.close(); err != nil { // simulates a disk failure
			t.Fatal(err)
		}
		if _, _, err := n.Propose(t.Context(), []byte("x")); !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("Propose: %v, want ErrUnknownOutcome", err)
		}
		end.mu.Lock()
		defer end.mu.Unlock()
		if len(end.errs) != 1 {
			t.Errorf("fatal: %v, want one", end.errs)
		}
	})
}

// Leader tasks that have returned must not restart in the same term when another event wakes the leader.
func TestFinishedLeaderTasksAreNotRestarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var end fatals
		var d taskRecorder
		n := alone(t, discard, &end)
		ctx, cancel := context.WithCancel(t.Context())
		var work sync.WaitGroup
		work.Go(func() { _ = n.Lead(ctx, d.run("a", func(context.Context) error { return nil })) })
		synctest.Wait()
		n.note(raft.LeaderObservation{LeaderID: "a"}) // Raft reports this separately from gaining leadership
		synctest.Wait()
		if _, begun := d.snapshot(); len(begun) != 1 {
			t.Errorf("leader tasks started %d times in one term", len(begun))
		}
		cancel()
		work.Wait()
		end.none(t)
	})
}

// Leader changes must be logged once, at a level that operators see.
func TestLeaderChangesAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var end fatals
		var out bytes.Buffer // the handler writes one record at a time
		alone(t, slog.New(slog.NewTextHandler(&out, nil)), &end)
		synctest.Wait()
		if got := strings.Count(out.String(), `level=INFO msg="leader elected" leader=a`); got != 1 {
			t.Errorf("log: %s\nwant one line with leader=a", &out)
		}
	})
}
