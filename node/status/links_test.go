package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/links"
	"loggia/testing/harness/bubble"
)

// failedLinks is a LinkTable in which all links are up, except those that it lists like "01 10".
type failedLinks string

func (f failedLinks) Link(from, to gallery.NodeID) links.Link {
	if strings.Contains(string(f), string(from+to)) {
		return links.Link{State: links.Down, Error: "no response"}
	}
	return links.Link{State: links.Up}
}

func (f failedLinks) Failures() (out []links.Ends) {
	for _, l := range strings.Fields(string(f)) {
		out = append(out, links.Ends{From: gallery.NodeID(l[:1]), To: gallery.NodeID(l[1:])})
	}
	return out
}

func (failedLinks) PeerWithLeader() (gallery.NodeID, bool) { return "", false }
func (failedLinks) Responds(gallery.NodeID) bool           { return false }

func TestLinkProblemsConcernOnlyRunningNodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := seenCluster{"vvvnN", true}
		source := MemberProblems{Self: "0", Raft: cluster, Cluster: cluster, Links: failedLinks("04 12 21 32 41")}
		if got := codesAndNodes(source.Problems()); got != "node-down host4" {
			t.Errorf("at first: %s", got)
		}
		<-time.After(linkDelay)
		var got []string
		for _, p := range source.Problems()[1:] {
			got = append(got, p.Detail)
		}
		want := "west (host1) and west (host2) cannot reach each other: no response; west (host3) cannot reach west (host2): no response"
		if strings.Join(got, "; ") != want {
			t.Errorf("got %q", got)
		}
	})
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
		advice := (&MemberProblems{Self: "0", Links: failed}).leaderProblem(peers).Advice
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
