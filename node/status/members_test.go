package status

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// seenCluster has a node for each letter: v is a voter, n a non-voter, V and N are dead, and ? is an unknown voter.
type seenCluster struct {
	nodes  string
	leader bool
}

func (c seenCluster) Leader() (gallery.NodeID, bool) { return "0", c.leader }

func (c seenCluster) Members(context.Context) (out []v1.Member, _ error) {
	states := map[rune]string{'v': "alive", 'n': "alive", 'V': "dead", 'N': "dead", '?': "unknown"}
	for i, letter := range c.nodes {
		id := string(rune('0' + i))
		out = append(out, v1.Member{ID: id, Address: "host" + id, Region: "west", Alive: states[letter]})
	}
	return out, nil
}

func (c seenCluster) RaftPeers(context.Context) (out []v1.RaftPeer, _ error) {
	for i, letter := range c.nodes {
		out = append(out, v1.RaftPeer{ID: string(rune('0' + i)), Voter: !strings.ContainsRune("nN", letter)})
	}
	return out, nil
}

func codesAndNodes(problems []v1.Problem) string {
	var out []string
	for _, p := range problems {
		out = append(out, strings.TrimSpace(p.Code+" "+p.Node))
	}
	return strings.Join(out, ", ")
}

func TestMemberProblems(t *testing.T) {
	for cluster, want := range map[seenCluster]string{
		{"v", true}:     "",
		{"vvv", true}:   "",
		{"", false}:     "",
		{"vvvN", true}:  "node-down host3",
		{"vNvV", true}:  "node-down host1, node-down host3, quorum-at-risk host3",
		{"vvvvV", true}: "node-down host4",
		{"v?V", false}:  "node-down host1, node-down host2, no-leader",
	} {
		source := MemberProblems{Self: "0", Raft: cluster, Cluster: cluster, Roster: failedLinks(""), Links: failedLinks("")}
		if got := codesAndNodes(source.Problems()); got != want {
			t.Errorf("%+v: got %q, want %q", cluster, got, want)
		}
	}
}

func TestNewMemberIsNoProblemAtFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := seenCluster{"vvvv?", true}
		source := MemberProblems{Self: "0", Raft: cluster, Cluster: cluster, Roster: failedLinks(""), Links: failedLinks("")}
		first := codesAndNodes(source.Problems())
		time.Sleep(gossipDelay)
		if later := codesAndNodes(source.Problems()); first != "" || later != "node-down host4" {
			t.Errorf("got %q, and then %q", first, later)
		}
	})
}

func TestStoreFollowsFromANodeOnlyWithoutAnother(t *testing.T) {
	store := v1.StoreStatus{Store: v1.Store{Name: "main", State: "unavailable"}, Region: "west"}
	for nodes, want := range map[string]string{"V": "store-down host0", "vV": "store-down"} {
		members, _ := seenCluster{nodes: nodes}.Members(t.Context())
		if got := codesAndNodes(storeProblems(store, members)); got != want {
			t.Errorf("%s: got %q, want %q", nodes, got, want)
		}
	}
}
