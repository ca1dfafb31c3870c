package gossip

import (
	"bytes"
	"io"
	"testing"
	"time"

	"loggia/testing/harness/ports"
)

func start(t *testing.T, name string, key byte, fatal func(error)) (*Gossip, string) {
	t.Helper()
	addr, err := ports.Address()
	if err != nil {
		t.Fatal(err)
	}
	if fatal == nil {
		fatal = func(err error) { t.Errorf("fatal: %v", err) }
	}
	g, err := Start(Options{Node: name, Cluster: "c1", Bind: addr, Advertise: addr, Key: bytes.Repeat([]byte{key}, 32),
		Meta: Meta{Region: "r-" + name, Address: "addr-" + name}, Output: io.Discard, OnFatal: fatal})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Stop() })
	return g, addr
}

// eventually waits for a condition until the test times out.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.NewTimer(5 * time.Minute) // only ends a test that hangs
	defer deadline.Stop()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-deadline.C:
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func TestMembersLearnOfEachOther(t *testing.T) {
	a, _ := start(t, "a", 1, nil)
	b, addr := start(t, "b", 1, nil)
	if err := a.Join(t.Context(), []string{addr}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "b at a", func() bool { return a.State("b") == IsAlive })
	eventually(t, "a at b", func() bool { return b.State("a") == IsAlive })
	if m := a.Members(); len(m) != 2 || m[1].Meta.Address != "addr-b" || m[1].Meta.Region != "r-b" {
		t.Fatalf("members %+v", m)
	}
	if got := a.State("nobody"); got != IsUnknown {
		t.Fatalf("state of nobody is %s", got)
	}
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "b's leave at a", func() bool { return a.State("b") == IsDead })
	eventually(t, "b's announcement at a", func() bool { return a.Member("b").Accused.IsZero() })
}

func TestWrongKeyIsRefused(t *testing.T) {
	a, _ := start(t, "a", 1, nil)
	_, addr := start(t, "b", 2, nil)
	if err := a.Join(t.Context(), []string{addr}); err == nil {
		t.Fatal("a member with another key was let in")
	}
	if a.State("b") != IsUnknown {
		t.Fatal("a has heard of b")
	}
}

func TestDuplicateNodeNameIsFatal(t *testing.T) {
	fatalErrs := make(chan error, 16)
	fatal := func(err error) {
		select {
		case fatalErrs <- err:
		default:
		}
	}
	a, _ := start(t, "a", 1, fatal)
	_, addr := start(t, "a", 1, fatal)
	_ = a.Join(t.Context(), []string{addr}) // the join itself may succeed despite the duplicate name
	eventually(t, "the detection of the duplicate name", func() bool { return len(fatalErrs) > 0 })
}
