package gossip

import (
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/testing/harness/simnet"
)

func TestMovedNodeSurvivesAndCopiedNodeStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { <-time.After(time.Minute) }) // probes outlive memberlist
		network := simnet.New(1, 10*time.Millisecond)
		start := func(id, ip string) (*Gossip, *atomic.Bool) {
			transport, err := network.Host(ip).Gossip(simPort)
			if err != nil {
				t.Fatal(err)
			}
			stopped := new(atomic.Bool)
			g, err := Start(Options{Node: id, Bind: ip + ":7946", Advertise: ip + ":7946", Key: make([]byte, 32),
				Meta: Meta{Address: ip}, Output: io.Discard, Transport: transport,
				OnFatal: func(error) { stopped.Store(true) }})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { g.Stop() })
			if err := g.Join(t.Context(), []string{"10.0.0.1:7946"}); err != nil {
				t.Fatal(err)
			}
			return g, stopped
		}
		observer, _ := start("observer", "10.0.0.1")
		killed, _ := start("a", "10.0.0.2")
		if err := killed.list.Shutdown(); err != nil {
			t.Fatal(err)
		}
		killed.stop = func() error { return nil }

		_, movedStopped := start("a", "10.0.0.3")
		for range 300 {
			<-time.After(time.Second)
			if observer.State("a") != IsAlive {
				t.Fatal("the moved node is reported dead")
			}
		}
		if m := observer.Member("a"); m.State != IsAlive || m.Meta.Address != "10.0.0.3" {
			t.Errorf("the observer sees %+v", m)
		}
		_, copyStopped := start("a", "10.0.0.4")
		within(t, time.Minute, "the copy's stop", copyStopped.Load)
		if movedStopped.Load() {
			t.Error("the moved node stopped")
		}
	})
}

func TestHostNamesAreResolved(t *testing.T) {
	g, err := Start(Options{Node: "a", Bind: "localhost:0", Advertise: "localhost:0", Key: make([]byte, 32),
		Output: io.Discard, OnFatal: func(err error) { t.Error(err) }})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Stop()
	if ip := g.list.LocalNode().Addr; !ip.IsLoopback() {
		t.Errorf("advertises %s", ip)
	}
}
