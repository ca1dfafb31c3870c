package gossip

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"loggia/testing/harness/simnet"
)

const simPort = 7946

// startSim starts a member on a simulated host.
func startSim(t *testing.T, n *simnet.Network, name, ip string) *Gossip {
	t.Helper()
	at := fmt.Sprintf("%s:%d", ip, simPort)
	tr, err := n.Host(ip).Gossip(simPort)
	if err != nil {
		t.Fatal(err)
	}
	g, err := Start(Options{Node: name, Cluster: "c1", Bind: at, Advertise: at, Key: bytes.Repeat([]byte{1}, 32), Meta: Meta{Region: name, Address: name},
		Output: io.Discard, OnFatal: func(err error) { t.Errorf("fatal: %v", err) }, Transport: tr})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Stop() })
	return g
}

// within polls a condition in virtual time.
func within(t *testing.T, d time.Duration, what string, ok func() bool) {
	t.Helper()
	start := time.Now()
	for !ok() {
		if time.Since(start) > d {
			t.Fatalf("%s did not happen within %v", what, d)
		}
		<-time.After(50 * time.Millisecond)
	}
	t.Logf("%s came after %v", what, time.Since(start).Round(50*time.Millisecond))
}

// One of three regions is partitioned, on a network with 5% packet loss.
func TestLivenessFollowsPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { <-time.After(time.Minute) }) // probes that are under way outlive memberlist
		n := simnet.New(1, 100*time.Millisecond)
		n.Lose(0.05)
		ips := map[string]string{"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3"}
		all := map[string]*Gossip{}
		for name, ip := range ips {
			all[name] = startSim(t, n, name, ip)
		}
		join := func() {
			if err := all["a"].Join(t.Context(), []string{ips["b"] + ":7946", ips["c"] + ":7946"}); err != nil {
				t.Fatal(err)
			}
		}
		sees := func(who string, want Alive, whom ...string) func() bool {
			return func() bool {
				for _, name := range whom {
					if all[who].State(name) != want {
						return false
					}
				}
				return true
			}
		}
		join()
		within(t, 10*time.Second, "everyone at b", sees("b", IsAlive, "a", "b", "c"))
		within(t, 10*time.Second, "everyone at c", sees("c", IsAlive, "a", "b", "c"))
		n.Isolate(ips["c"])
		within(t, 2*time.Minute, "c's death at a", sees("a", IsDead, "c"))
		if all["a"].Member("c").Accused.IsZero() {
			t.Error("c's death is taken for an announced stop")
		}
		within(t, 2*time.Minute, "the others' death at c", sees("c", IsDead, "a", "b"))
		n.HealAll()
		join() // nodes periodically rejoin missing members
		within(t, time.Minute, "c's return at b", sees("b", IsAlive, "c"))
		within(t, time.Minute, "the others' return at c", sees("c", IsAlive, "a", "b"))
	})
}
