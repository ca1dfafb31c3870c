package node

import (
	"errors"
	"net/http"

	"loggia/gallery"
	"loggia/node/fleet"
)

func (n *Node) newFleet() *fleet.Fleet {
	return fleet.New(fleet.Options{
		Self:        n.id.Node,
		Region:      n.id.Region,
		State:       n.machine,
		Raft:        leaderForAgents{n},
		Reads:       n.reads,
		Intake:      n.intake,
		Connections: n.polls,
		Peers:       n.peers,
		Reporter:    n.proposer,
		Clock:       n.clock,
		Log:         n.logger("hosts"),
	})
}

// leaderForAgents implements fleet.Raft.
type leaderForAgents struct{ n *Node }

var errCannotReport = errors.New("this node cannot connect to the leader")

// Stalled also fails if entries arrive, but the reports of hosts cannot leave. The hosts would soon count as offline.
// Without a better node in the region, the agents stay, since other regions may be slow or unreachable for them too.
func (l leaderForAgents) Stalled() error {
	leader, known := l.n.raft.Leader()
	cutOff := known && l.n.reads.Age() >= followerTimeout && !l.n.roster.Reaches(leader) // and so impaired itself
	if cutOff && l.n.roster.HasUnimpairedNode(string(l.n.id.Region)) {
		return errCannotReport
	}
	return l.n.progress.Stalled()
}

// Leader reports none while the node is stalled, because agents of all releases then switch to another node.
func (l leaderForAgents) Leader() (gallery.NodeID, bool) {
	leader, known := l.n.raft.Leader()
	return leader, known && l.Stalled() == nil
}

// HostCount counts the hosts of all subscriptions.
func (n *Node) HostCount() (hosts int) {
	v := n.machine.View()
	for _, sub := range v.Subscriptions("") {
		hosts += v.HostCount(sub.ID)
	}
	return hosts
}

func (n *Node) hostContactsForPeer(r *http.Request, request fleet.Request) (fleet.Response, error) {
	if from, err := peerOf(r); err != nil || n.machine.View().Node(from) == nil {
		return fleet.Response{}, gallery.ErrForbidden
	}
	return n.fleet.Receive(request)
}
