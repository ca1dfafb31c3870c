package node

import (
	"net/http"

	"loggia/gallery"
	"loggia/node/fleet"
)

func (n *Node) newFleet() *fleet.Fleet {
	return fleet.New(fleet.Options{
		Self:        n.id.Node,
		Region:      n.id.Region,
		State:       n.machine,
		Raft:        n.progress,
		CutOff:      n.cutOff,
		Reads:       n.reads,
		Intake:      n.intake,
		Connections: n.polls,
		Peers:       n.peers,
		Reporter:    n.proposer,
		Clock:       n.clock,
		Log:         n.logger("hosts"),
	})
}

// cutOff reports whether the hosts of this node would stay online at a neighbor, but not here.
func (n *Node) cutOff() bool {
	leader, known := n.raft.Leader()
	return known && n.reads.Age() >= followerTimeout && !n.roster.Reaches(leader) && n.roster.HasUnimpairedNode(string(n.id.Region))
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
