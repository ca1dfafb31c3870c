package gossip

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
)

// instance identifies one running process of a node.
//
// A node that was killed and restarted elsewhere still hears of itself at the old address. That looks the same
// as a second process on a copy of the data directory. To tell them apart it sends its instance there:
// if both are running, the one that started later stops.
type instance struct {
	Node    string    `json:"node"`
	Name    string    `json:"name"` // in memberlist
	Address string    `json:"address"`
	Started time.Time `json:"started"`
}

// nodeID extracts the node's ID from a member name, which is "id" or "id@address".
func nodeID(name string) string {
	id, _, _ := strings.Cut(name, "@")
	return id
}

// NotifyConflict implements memberlist.ConflictDelegate.
func (g *Gossip) NotifyConflict(_, other *memberlist.Node) { g.challenge(other.Name, other.Address()) }

// challenge sends this instance to a member that has this node's ID and another address.
func (g *Gossip) challenge(name, address string) {
	if nodeID(name) != g.self.Node || address == g.self.Address {
		return
	}
	go func() { // memberlist must not be called from its callbacks; its TCP timeout ends the attempt
		<-g.created
		to, err := resolve(address)
		message, _ := json.Marshal(g.self) // strings and the current time always encode
		if err == nil && g.list != nil {
			// An error is the usual outcome: the other process is gone.
			_ = g.list.SendReliable(&memberlist.Node{Name: name, Addr: to.IP, Port: uint16(to.Port)}, message)
		}
	}()
}

// NotifyMsg implements memberlist.Delegate. It receives hails and challenges.
func (g *Gossip) NotifyMsg(message []byte) {
	if g.receiveHail(message) {
		return
	}
	var other instance
	if json.Unmarshal(message, &other) != nil || other.Node != g.self.Node || other.Address == g.self.Address {
		return
	}
	if other.Started.After(g.self.Started) {
		g.challenge(other.Name, other.Address)
		return
	}
	g.fatal(fmt.Errorf("gossip: node %s is already running at %s: a new node needs an empty data directory",
		other.Node, other.Address))
}
