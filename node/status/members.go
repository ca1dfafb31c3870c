package status

import (
	"context"
	"slices"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/health"
	"loggia/node/raftclient"
)

// gossipDelay is how long gossip may take to hear of a member after it has joined, or after this node has started.
const gossipDelay = 30 * time.Second

// MemberProblems is the health.Source of unreachable nodes, failed links, a missing leader and a quorum at risk, as
// this node sees them. It is not safe for concurrent use.
type MemberProblems struct {
	Self    gallery.NodeID
	Raft    interface{ Leader() (gallery.NodeID, bool) }
	State   raftclient.State
	Roster  Roster
	Links   LinkTable
	Cluster interface { // both read only memory
		Members(context.Context) ([]v1.Member, error)
		RaftPeers(context.Context) ([]v1.RaftPeer, error)
	}

	firstSeen map[string]time.Time // of each member, by ID
}

// Problems implements health.Source.
func (s *MemberProblems) Problems() (out []v1.Problem) {
	members, _ := s.Cluster.Members(context.Background())
	if len(members) == 0 { // this node has not received the state yet
		return nil
	}

	_, hasLeader := s.Raft.Leader()
	down := map[string]bool{}
	firstSeen := map[string]time.Time{}
	for _, m := range members {
		seen, known := s.firstSeen[m.ID]
		if !known {
			seen = time.Now()
		}
		firstSeen[m.ID] = seen
		isNew := m.Alive == "unknown" && hasLeader && time.Since(seen) < gossipDelay
		if m.Missing() && m.ID != string(s.Self) && !isNew {
			down[m.ID] = true
			out = append(out, health.NodeProblem(m))
		}
	}
	s.firstSeen = firstSeen

	failedLinks, stranded := s.linkProblems(members)
	out = append(out, failedLinks...)
	peers, _ := s.Cluster.RaftPeers(context.Background()) // fails only while the node stops
	if !hasLeader {
		return append(out, s.leaderProblem(peers))
	}

	for _, id := range stranded {
		down[id] = true
	}
	quorum := health.CountVoters(peers, down)
	if !quorum.AtRisk() {
		return out
	}

	missing := slices.IndexFunc(peers, func(p v1.RaftPeer) bool { return p.Voter && down[p.ID] })
	member := slices.IndexFunc(members, func(m v1.Member) bool { return m.ID == peers[missing].ID })
	problem := quorum.Problem()
	problem.Node = members[member].Address
	return append(out, problem)
}

// unreachableIn returns the address of an unreachable node in one of some regions, or "".
func unreachableIn(members []v1.Member, regions ...gallery.RegionName) string {
	for _, m := range members {
		if m.Missing() && slices.Contains(regions, gallery.RegionName(m.Region)) {
			return m.Address
		}
	}
	return ""
}
