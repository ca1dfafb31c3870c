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
		Reads:       n.reads,
		Intake:      n.intake,
		Connections: n.polls,
		Peers:       n.peers,
		Reporter:    n.proposer,
		Clock:       n.clock,
		Log:         n.logger("hosts"),
	})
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
