package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/links"
)

// failedLinks is a LinkTable and a Roster in which all links are up, except those that it lists like "01 10".
type failedLinks string

func (f failedLinks) Link(from, to gallery.NodeID) links.Link {
	if strings.Contains(string(f), string(from+to)) {
		return links.Link{State: links.Down, Error: "no response"}
	}
	return links.Link{State: links.Up}
}

func (f failedLinks) FailedLinks() (out []links.Ends) {
	for _, l := range strings.Fields(string(f)) {
		out = append(out, links.Ends{From: gallery.NodeID(l[:1]), To: gallery.NodeID(l[1:])})
	}
	return out
}

func (failedLinks) PeerWithLeader() (gallery.NodeID, bool) { return "", false }
func (failedLinks) Missing(id gallery.NodeID) bool         { return id == "x" }

func (f failedLinks) LinkFailed(from, to gallery.NodeID) bool {
	return f.Link(from, to).State == links.Down
}

type fixedState struct{ view *state.View }

func (s fixedState) View() *state.View                    { return s.view }
func (s fixedState) Watched() (*state.View, *state.Watch) { return s.view, nil }

func TestLinkProblemsConcernOnlyRunningNodes(t *testing.T) {
	v := stateWith(t, func(tx *state.Tx) {
		for id, seat := range map[gallery.NodeID]gallery.Seat{"1": gallery.SeatVoter, "2": gallery.SeatVoter, "3": "", "4": "", "5": ""} {
			state.Put(tx, &gallery.Node{ID: id, Region: "west", Seat: seat})
		}
	})
	cluster, failed := seenCluster{"vvvnNn", true}, failedLinks("04 12 21 32 35 41")
	source := MemberProblems{Self: "0", Raft: cluster, State: fixedState{v}, Cluster: cluster, Roster: failed, Links: failed}
	var got []string
	for _, p := range source.Problems() {
		got = append(got, p.Detail)
	}
	want := "the non-voter in west is unreachable; west (host1) and west (host2) cannot reach each other: no response; " +
		"west (host3) cannot reach west (host2): no response"
	if strings.Join(got, "; ") != want {
		t.Errorf("got %q", got)
	}
}

func TestLinkBetweenNonVotersIsNeededOnlyByAReplicaWithoutAnotherSource(t *testing.T) {
	// Each letter is a region with one node and one store. The replica in a is incomplete, and x is missing.
	for name, c := range map[string]struct {
		complete, partial string
		failed            failedLinks
		paused, want      bool
	}{
		"the only source":               {complete: "b", failed: "ab", want: true},
		"another source":                {complete: "bc", failed: "ab"},
		"both sources are cut off":      {complete: "bc", failed: "ab ac", want: true},
		"the other source is down":      {complete: "bx", failed: "ab", want: true},
		"a peer passes the data on":     {complete: "b", partial: "c", failed: "ab"},
		"that peer is cut off too":      {complete: "b", partial: "c", failed: "ab cb", want: true},
		"the link leads to no source":   {complete: "c", failed: "ab ac"},
		"the replica is paused":         {complete: "b", failed: "ab", paused: true},
		"no region has the disk at all": {failed: "ab"},
	} {
		v := stateWith(t, func(tx *state.Tx) {
			for _, id := range strings.Split("abcx", "") {
				region := gallery.RegionName(id)
				state.Put(tx, &gallery.Node{ID: gallery.NodeID(id), Region: region})
				state.Put(tx, &gallery.Store{ID: gallery.StoreID(id), Region: region, State: gallery.StoreOK})
				r := &gallery.Replica{Key: gallery.ReplicaKey{Disk: "disk", Region: region}, Store: gallery.StoreID(id)}
				if strings.Contains(c.complete, id) {
					r.State = gallery.ReplicaCompleted
				} else if c.paused {
					r.Paused = &gallery.Pause{}
				}
				if strings.Contains("a"+c.complete+c.partial, id) {
					state.Put(tx, r)
				}
			}
		})
		needs := LinkNeeds{View: v, Roster: c.failed, Links: c.failed}
		if got := needs.Needed(links.Ends{From: "a", To: "b"}); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestManyFailedLinksAreSummarized(t *testing.T) {
	if got := abridgeLinks(make([]v1.Problem, 100)); len(got) != 5 || got[4].Count != 96 {
		t.Errorf("got %+v", got)
	}
}

func TestAdviceWithoutALeader(t *testing.T) {
	var peers []v1.RaftPeer
	for i, region := range []string{"a", "b", "c", "d", "hub"} {
		peers = append(peers, v1.RaftPeer{ID: fmt.Sprint(i), Region: region, Address: region + ":1", Voter: true})
	}
	for failed, want := range map[failedLinks]string{
		"":                                    "A majority of the voters is running.",
		"02 03 04 12 13 14":                   "operator recover",
		"01 02 03 10 12 13 20 21 23 30 31 32": "Restore TCP between a (a:1) and b (b:1).",
	} {
		advice := (&MemberProblems{Self: "0", Roster: failed, Links: failed}).leaderProblem(peers).Advice
		if !strings.Contains(advice, want) || strings.Contains(advice, "recover") != strings.Contains(want, "recover") {
			t.Errorf("%q: %s", failed, advice)
		}
	}
}

func TestRegionLinks(t *testing.T) {
	var nodes []*gallery.Node
	for _, id := range []string{"a1", "b1", "b2", "c1"} {
		nodes = append(nodes, &gallery.Node{ID: gallery.NodeID(id), Region: gallery.RegionName(id[:1]), Address: id})
	}
	up, down := links.Link{State: links.Up, RTT: time.Second}, links.Link{State: links.Down, Error: "refused"}
	rows := []map[gallery.NodeID]links.Link{{"b1": up, "b2": down, "c1": up, "removed": down}, {"b2": up}, {"c1": down}, nil}
	var got string
	for _, l := range regionLinks(nodes, rows, map[RegionLink]LinkBacklog{{From: "a", To: "c"}: {Replicas: 1, Bytes: 9}}) {
		got += fmt.Sprintln(l.Region, l.Peer, l.State, l.RTT, l.BacklogBytes, l.Failures)
	}
	if got != "a b degraded 1 0 [{a1 b2 refused}]\nb c down 0 0 [{b2 c1 refused}]\nc a unknown 0 9 []\na c up 1 0 []\n" {
		t.Error(got)
	}
}
