package links

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/peer"
)

func TestLinkFollowsObservations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := New("A", &meshNode{})
		expect := func(want string) {
			t.Helper()
			if got := fmt.Sprint(table.Link("A", "B").State, table.Link("A", "dead").State); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		expect("unknown unknown")
		changed, began := table.Changed(), time.Now()
		table.Failed("B", errors.New("stalled"))
		table.Succeeded("dead", 0)
		<-changed
		expect("down up")
		<-time.After(time.Minute)
		expect("down unknown")
		table.Succeeded("B", time.Millisecond)
		table.Succeeded("B", time.Second)
		table.FailedSince("B", began, errors.New("a dial from before the repair"))
		if got, want := table.From("A")["B"], (Link{State: Up, Since: time.Now(), RTT: time.Millisecond, Outages: 1}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestIdleClusterOnlyPingsTheVoters(t *testing.T) {
	inMesh(t, "ABCuvxyz", func(m *mesh) {
		m.with(func() { m.pings, m.exchanges = 0, 0 })
		<-time.After(200 * pingInterval)
		m.with(func() {
			if want := 200 * 3 * (len(m.members) - 1); m.pings != want || m.exchanges != 0 {
				m.t.Errorf("%d pings and %d exchanges, want %d and 0", m.pings, m.exchanges, want)
			}
		})
		if l := m.tables["x"].Link("y", "B"); l.State != Up || l.RTT != meshRTT {
			m.t.Errorf("x has %+v from y", l)
		}
	})
}

func TestFailureBetweenNonVotersIsSharedUntilItEnds(t *testing.T) {
	for name, end := range map[string]func(*mesh){
		"repair": func(m *mesh) { m.silence("", 0) },
		"disuse": func(*mesh) { <-time.After(failureMemory) },
		"removal": func(m *mesh) {
			m.with(func() { m.members = m.members[:3] })
		},
		"restart with an earlier clock": func(m *mesh) {
			m.stop["x"]()
			future := peer.LinkRow{Node: "x", Version: 1 << 60, Links: []peer.Link{{To: "y", Down: true}}}
			m.tables["A"].Exchange("x", peer.LinkExchange{Rows: []peer.LinkRow{future}})
			m.start("x")
		},
		"downgrade": func(m *mesh) {
			m.stop["x"]()
			m.with(func() { delete(m.tables, "x") })
			m.tables["A"].Succeeded("x", 0) // the leader's check of its stores
		},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, "Azxy", func(m *mesh) {
				m.silence("xy", 0)
				m.tables["x"].Suspect("y")
				<-time.After(20 * time.Second)
				third := m.tables["z"]
				if got := fmt.Sprint(third.Failures(), third.Link("x", "y").Error); got != "[{x y}]no response" {
					m.t.Fatal(got)
				}
				end(m)
				<-time.After(20 * time.Second)
				if got := third.Failures(); len(got) > 0 {
					m.t.Error(got)
				}
			})
		})
	}
}

func TestNodeWithoutVotersAsksOthersForALeader(t *testing.T) {
	table := New("x", &meshNode{})
	table.plan(View{Members: []Member{{ID: "x"}, {ID: "y"}}})
	if due := fmt.Sprint(table.takeDue()); due != "[y]" {
		t.Fatalf("it pings %s", due)
	}
	table.Succeeded("y", 0)
	for pong, want := range map[peer.Pong]bool{{Cursor: 1}: true, {Cursor: 1, NoLeader: true}: false, {}: false} {
		table.notePong("y", pong)
		if _, got := table.PeerWithLeader(); got != want {
			t.Errorf("%+v: got %v", pong, got)
		}
	}
}

func FuzzExchange(f *testing.F) {
	f.Add([]byte(`{"rows":[{"node":"A","version":18446744073709551615,"links":[{"to":"B","down":true,"age":-1}]}]}`))
	f.Add([]byte(`{"cursor":7,"rows":[{"node":"B","version":1,"links":[{"to":"A","outages":-3}]}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		var in peer.LinkExchange
		if json.Unmarshal(data, &in) != nil {
			return
		}
		table := New("A", &meshNode{})
		table.Exchange("B", in)
		table.Preferred([]Member{{ID: "A", Voter: true}, {ID: "B", Voter: true}})
		if own := table.From("A"); len(own) > 0 {
			t.Errorf("another node has set this node's links: %v", own)
		}
	})
}

func TestSoleVoterSharesARecoveryThatNoPingHasSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := New("A", &meshNode{})
		view := View{Members: []Member{{ID: "A", Voter: true}, {ID: "x"}}, Leader: "A"}
		sharesFailure := func() bool {
			table.plan(view)
			return table.rows["A"].links["x"].State == Down
		}
		table.Failed("x", errors.New("connection refused"))
		if !sharesFailure() {
			t.Error("the failure is not shared")
		}
		table.Succeeded("x", 0)
		if sharesFailure() {
			t.Error("the failure is still shared")
		}
	})
}
