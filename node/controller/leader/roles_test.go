package leader

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

func node(id, region string, changeOneServer gallery.Seat, joined int) *gallery.Node {
	return &gallery.Node{ID: gallery.NodeID(id), Region: gallery.RegionName(region), Seat: changeOneServer, Joined: time.Unix(int64(joined), 0)}
}

func TestVotersAreOdd(t *testing.T) {
	const v, s = gallery.SeatVoter, gallery.SeatStandby
	for _, tc := range []struct {
		name   string
		nodes  []*gallery.Node
		voters []string
		want   string
	}{
		{"one is enough", []*gallery.Node{node("a", "x", v, 1)}, []string{"a"}, ""},
		{"a second one waits for a third", []*gallery.Node{node("a", "x", v, 1), node("b", "y", v, 2)}, []string{"a"}, ""},
		{"two of them begin", []*gallery.Node{node("a", "x", v, 1), node("b", "y", v, 2), node("c", "z", v, 3)}, []string{"a"}, "b"},
		{"an even number is only passed through", []*gallery.Node{node("a", "x", v, 1), node("b", "y", v, 2), node("c", "z", v, 3)}, []string{"a", "b"}, "c"},
		{"standbys never vote", []*gallery.Node{node("a", "x", v, 1), node("b", "y", s, 2), node("c", "z", s, 3)}, []string{"a"}, ""},
		{"regions without a vote come first", []*gallery.Node{node("a", "x", v, 1), node("b", "x", v, 2), node("c", "y", v, 3)}, []string{"a"}, "c"},
		{"a witness votes", []*gallery.Node{node("a", "x", v, 1), node("b", "y", v, 2), node("c", "z", gallery.SeatWitness, 3)}, []string{"a", "b"}, "c"},
		{"seven at most", []*gallery.Node{node("a", "x", v, 1), node("b", "x", v, 1), node("c", "x", v, 1), node("d", "x", v, 1), node("e", "x", v, 1),
			node("f", "x", v, 1), node("g", "x", v, 1), node("h", "y", v, 2), node("i", "y", v, 2)}, []string{"a", "b", "c", "d", "e", "f", "g"}, ""},
	} {
		votes := map[gallery.NodeID]bool{}
		for _, n := range tc.nodes {
			votes[n.ID] = false
		}
		for _, id := range tc.voters {
			votes[gallery.NodeID(id)] = true
		}
		got := ""
		if n := promotionCandidates(tc.nodes, votes, len(tc.voters)); len(n) > 0 {
			got = string(n[0].ID)
		}
		if got != tc.want {
			t.Errorf("%s: next voter %q, want %q", tc.name, got, tc.want)
		}
	}
}

// No change of the voters leaves the cluster without a reachable quorum.
func TestVoterChangesKeepAQuorum(t *testing.T) {
	for _, tc := range []struct {
		voters, dead  string
		without, with gallery.NodeID
		want          bool
	}{
		{"a", "", "", "b", true},
		{"a", "b", "", "b", false},
		{"ab", "b", "", "c", true}, // two of three
		{"abc", "b", "c", "", false},
		{"abc", "c", "c", "", true},
	} {
		votes := map[gallery.NodeID]bool{"b": false, "c": false}
		for _, id := range tc.voters {
			votes[gallery.NodeID(id)] = true
		}
		l := &Leader{o: Options{Self: "a", Members: deadMembers(tc.dead)}}
		if got := l.keepsQuorum(t.Context(), votes, tc.without, tc.with); got != tc.want {
			t.Errorf("%+v: %v", tc, got)
		}
	}
}

// group is a raft configuration.
type group struct {
	servers []Server
	did     []string
}

func (g *group) Servers() ([]Server, error) { return g.servers, nil }

func (g *group) AddVoter(_ context.Context, id gallery.NodeID, _ string) error {
	g.did = append(g.did, "vote "+string(id))
	return nil
}

func (g *group) AddStandby(_ context.Context, id gallery.NodeID, _ string) error {
	g.did = append(g.did, "add "+string(id))
	return nil
}

func (g *group) Remove(_ context.Context, id gallery.NodeID) error {
	g.did = append(g.did, "remove "+string(id))
	return nil
}

func (g *group) Transfer(context.Context) error {
	g.did = append(g.did, "transfer")
	return nil
}

// Each case gives the members and the Raft servers, with voters in upper case, and the next step of the leader a.
func TestSteps(t *testing.T) {
	for _, tc := range []struct{ members, servers, dead, want string }{
		{"", "A", "", ""}, // during bootstrap
		{"abc", "ABC", "", ""},
		{"ab", "ABC", "", "remove c"},
		{"ab", "ABC", "b", ""},        // a and b would need each other
		{"bc", "ABC", "", "transfer"}, // a was removed itself
		{"c", "ABC", "", "remove b"},  // a and b were removed; b goes first, or it might become the next leader
		{"abc", "Abc", "", "vote b"},
		{"abc", "Abc", "b", "vote c"},
		{"abd", "ABCd", "b", "vote d"}, // c was removed, but can go only once d votes
		{"abc", "A", "", "add b"},
		{"b", "Ab", "", "vote b"}, // the only voter was removed
	} {
		s := state.New()
		tx := s.Begin(1, 1, time.Unix(1, 0))
		for i, id := range tc.members {
			state.Put(tx, node(string(id), "region "+string(id), gallery.SeatVoter, i))
		}
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		g := &group{}
		for _, id := range tc.servers {
			g.servers = append(g.servers, Server{ID: gallery.NodeID(strings.ToLower(string(id))), Voter: id < 'a'})
		}
		l := &Leader{o: Options{Self: "a", Raft: g, Log: slog.New(slog.DiscardHandler), Members: deadMembers(tc.dead)}}
		if _, err := l.changeOneServer(t.Context(), s.View()); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(g.did, ", "); got != tc.want {
			t.Errorf("members %q, servers %q, dead %q: %q, want %q", tc.members, tc.servers, tc.dead, got, tc.want)
		}
	}
}

// deadMembers lists the one-letter ids of the nodes that do not respond.
type deadMembers string

func (d deadMembers) Understands(_ context.Context, id gallery.NodeID) (uint32, error) {
	if strings.Contains(string(d), string(id)) {
		return 0, errors.New("no answer")
	}
	return 1, nil
}
