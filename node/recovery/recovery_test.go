package recovery

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/cluster/consensus"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/member"
	"loggia/testing/harness/simnet"
)

const (
	west  gallery.NodeID = "00000000-0000-4000-8000-00000000000a"
	west2 gallery.NodeID = "00000000-0000-4000-8000-00000000000b"
	north gallery.NodeID = "00000000-0000-4000-8000-00000000000c"
	east  gallery.NodeID = "00000000-0000-4000-8000-00000000000d"
)

func testMember(id gallery.NodeID, region string, seat gallery.Seat) gallery.Node {
	return gallery.Node{ID: id, Region: gallery.RegionName(region), Address: region + ":7443", GossipAddress: region + ":7444", Seat: seat, Version: "test"}
}

func TestPlan(t *testing.T) {
	s := state.New()
	tx := s.Begin(1, 1, time.Unix(1, 0))
	state.Put(tx, &gallery.Cluster{ID: "c", Generation: 3})
	for _, n := range []gallery.Node{testMember(west, "west", gallery.SeatVoter), testMember(west2, "west", gallery.SeatVoter), testMember(north, "north", gallery.SeatVoter), testMember(east, "east", gallery.SeatStandby)} {
		state.Put(tx, &n)
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	const gone gallery.NodeID = "removed, and has its vote still"
	server := func(id gallery.NodeID, votes bool) consensus.Server {
		return consensus.Server{ID: string(id), Voter: votes}
	}
	three := []consensus.Server{server(west, true), server(west2, true), server(north, true), server(east, false)}
	for _, c := range []struct {
		name    string
		self    gallery.NodeID
		servers []consensus.Server
		lost    string
		fates   string // of west, west2, north, east
		err     error
	}{
		{name: "a region with the majority", self: north, servers: three, lost: "west", fates: "removed removed leads follows"},
		{name: "a node that has no vote", self: east, servers: three, lost: "west,north", fates: "removed removed removed leads"},
		{name: "a node beside a lost one", self: west, servers: three, lost: string(west2 + "," + north), fates: "leads removed removed follows"},
		{name: "one that had no vote, too", self: north, servers: three, lost: "west,east", fates: "removed removed leads removed"},
		{name: "half of them is no majority", self: north, servers: append(three[:3:3], server(east, true)), lost: "west", fates: "removed removed leads follows"},
		{name: "a removed node's vote counts", self: north, servers: []consensus.Server{server(north, true), server(gone, true)}, fates: "follows follows leads follows"},
		{name: "the rest is enough", self: north, servers: three, lost: string(west), err: gallery.ErrNotAllowed},
		{name: "nobody is lost", self: north, servers: three, err: gallery.ErrNotAllowed},
		{name: "itself", self: north, servers: three, lost: "west,north", err: gallery.ErrInvalid},
		{name: "a name that is none", self: north, servers: three, lost: "west,south", err: gallery.ErrInvalid},
		{name: "a node that was removed", self: gone, servers: three, lost: "west", err: gallery.ErrNotAllowed},
	} {
		var lost []string
		if c.lost != "" {
			lost = strings.Split(c.lost, ",")
		}
		p, err := plan(s.View(), c.self, c.servers, lost, false)
		if !errors.Is(err, c.err) {
			t.Errorf("%s: %v, want %v", c.name, err, c.err)
		}
		if err != nil {
			continue
		}
		fates := map[gallery.NodeID]string{}
		for _, m := range p.Members {
			fates[m.ID] = string(m.Fate)
		}
		if got := strings.Join([]string{fates[west], fates[west2], fates[north], fates[east]}, " "); got != c.fates {
			t.Errorf("%s: %s, want %s", c.name, got, c.fates)
		}
	}
}

// run opens the log of a node, lets f use it, and closes it.
func run(t *testing.T, dir member.Dir, id gallery.NodeID, f func(*consensus.Node, *machine.Machine)) {
	t.Helper()
	host := simnet.New(1, time.Millisecond).Host("a")
	in, err := host.Listen("raft")
	if err != nil {
		t.Fatal(err)
	}
	dial := func(ctx context.Context, addr, _ string) (net.Conn, error) { return host.Dial(ctx, addr) }
	m := machine.New()
	n, err := consensus.Open(t.Context(), consensus.Options{NodeID: string(id), Address: "a:raft", Dir: dir.Raft(), RTT: time.Millisecond, Machine: replica{m},
		Logger: slog.New(slog.DiscardHandler), Transport: consensus.StreamTransport(in, dial), OnFatal: func(err error) { t.Error(err) }})
	if err != nil {
		t.Fatal(err)
	}
	f(n, m)
	if err := n.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

// The recovered node is a non-voter, and the cluster's only other node is lost. It must become a voter and the leader.
func TestNonVoterCanBeRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := member.Dir(t.TempDir())
		if err := errors.Join(dir.Make(), dir.Save(member.Identity{Node: east, Cluster: gallery.ClusterID(west2), Region: "east", Secret: make([]byte, 32)})); err != nil {
			t.Fatal(err)
		}
		propose := func(n *consensus.Node, c command.Command) {
			t.Helper()
			data, err := command.Encode(command.Header{Principal: "test", Time: time.Now()}, c)
			if err != nil {
				t.Fatal(err)
			}
			v, _, err := n.Propose(t.Context(), data)
			if err != nil {
				t.Fatal(err)
			}
			if r := v.(command.Result); r.Failure() != nil {
				t.Fatal(r.Failure())
			}
		}
		leads := func(n *consensus.Node) {
			t.Helper()
			if _, err := n.WaitLeader(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := n.Settle(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		run(t, dir, east, func(n *consensus.Node, _ *machine.Machine) {
			if err := n.Bootstrap(); err != nil {
				t.Fatal(err)
			}
			leads(n)
			propose(n, &command.ClusterInit{Cluster: gallery.Cluster{ID: gallery.ClusterID(west2), Tenant: gallery.TenantID(west2), Subscription: gallery.SubscriptionID(west2),
				CACert: []byte("cert"), CAKey: []byte("key"), Generation: 1, Version: command.CurrentVersion}})
			propose(n, &command.NodeJoin{Node: testMember(east, "east", gallery.SeatStandby)})
			if err := n.AddVoter(t.Context(), string(west), "nowhere:1"); err != nil { // from here on, the quorum needs that node
				t.Fatal(err)
			}
		})

		s, err := Open(dir, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		p, err := s.Plan(nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.Recover(p), s.Close()); err != nil {
			t.Fatal(err)
		}
		run(t, dir, east, func(n *consensus.Node, m *machine.Machine) {
			leads(n)
			c, me := m.View().Cluster(), m.View().Node(east)
			if c.Generation != p.Generation || c.Generation <= 1 || !c.CollectionOff || me == nil || me.Seat != gallery.SeatVoter {
				t.Errorf("cluster %+v, node %+v", c, me)
			}
			text, err := os.ReadFile(dir.TokenFile())
			tokens := m.View().AccessTokens()
			if err != nil || len(tokens) != 1 || tokens[0].Owner != "" || !strings.Contains(string(text), string(tokens[0].ID)) {
				t.Errorf("no operator token was left: %v, %+v", err, tokens)
			}
			if all, err := n.Servers(); err != nil || len(all) != 1 || all[0].Address != "east:7443" {
				t.Errorf("servers %+v, %v", all, err)
			}
		})
	})
}

func TestOthersFormQuorum(t *testing.T) {
	all := []consensus.Server{{ID: string(east)}, {ID: string(west), Voter: true}, {ID: string(west2), Voter: true}, {ID: string(north), Voter: true}}
	for voters, want := range map[int]bool{1: false, 2: false, 3: true} {
		if got := othersFormQuorum(west, all[:1+voters]); got != want {
			t.Errorf("one of %d voters: got %v", voters, got)
		}
		if !othersFormQuorum(east, all[:1+voters]) {
			t.Errorf("%d voters need a non-voter", voters)
		}
	}
}

func TestVoterThatJoinedAfterTheDamageMustBeNamed(t *testing.T) {
	v, servers := founded(t, cluster).View(), []consensus.Server{{ID: string(west), Voter: true}, {ID: string(east)}}
	if _, err := withoutLateVoters(v, servers, nil); !errors.Is(err, gallery.ErrInvalid) {
		t.Errorf("without --lost: %v", err)
	}
	if lost, err := withoutLateVoters(v, servers, []string{string(west), "north"}); err != nil || len(lost) != 1 {
		t.Errorf("with --lost: %v, %v", lost, err)
	}
}
