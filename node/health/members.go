package health

import (
	"fmt"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// The doctor also calls the functions in this file.

// NodeProblem describes a member that is missing.
func NodeProblem(m v1.Member) v1.Problem {
	role := "non-voter"
	if gallery.Seat(m.Seat).Votes() {
		role = "voter"
	}
	return NodeDown.New(v1.Problem{
		Subject: m.Address,
		Node:    m.Address,
		Region:  m.Region,
		Detail:  fmt.Sprintf("the %s in %s is unreachable", role, m.Region),
		Advice:  "Start it, and open its gossip port for TCP and UDP. If it is gone for good: loggia members remove " + m.ID,
	}, m.ID)
}

// LeaderProblem describes the lack of a leader.
func LeaderProblem() v1.Problem {
	return NoLeader.New(v1.Problem{
		Subject: "cluster",
		Detail:  "no leader: writes fail, and reads may be stale",
		Advice:  `Start or reconnect a majority of the voters. If they are lost for good, see "loggia operator recover --help".`,
	})
}

// Quorum counts the voters of the Raft configuration.
type Quorum struct{ Voters, Alive int }

// CountVoters returns the quorum of a Raft configuration. down has the IDs of the unreachable nodes.
func CountVoters(peers []v1.RaftPeer, down map[string]bool) (q Quorum) {
	for _, peer := range peers {
		if peer.Voter {
			q.Voters++
		}
		if peer.Voter && !down[peer.ID] {
			q.Alive++
		}
	}
	return q
}

func (q Quorum) needed() int { return q.Voters/2 + 1 }

// AtRisk reports whether a voter is missing, and no other may fail.
func (q Quorum) AtRisk() bool { return q.Alive < q.Voters && q.Alive <= q.needed() }

func (q Quorum) String() string {
	return fmt.Sprintf("%d of %d voters are alive; writes need %d", q.Alive, q.Voters, q.needed())
}

// Problem describes a quorum that is at risk.
func (q Quorum) Problem() v1.Problem {
	return QuorumAtRisk.New(v1.Problem{
		Subject: "cluster",
		Detail:  q.String(),
		Advice:  "Bring the missing voters back before you restart any other.",
	})
}
