package gossip

import (
	"encoding/json"
	"time"

	"github.com/hashicorp/memberlist"
)

// hail is a packet that asks a node whether it runs, or answers that. Unlike memberlist's own probes, it tells the
// caller the result within a round trip.
type hail struct {
	From  string `json:"from"`
	To    string `json:"to"` // the address may have passed to another node
	Reply bool   `json:"reply,omitempty"`

	Leaving bool `json:"leaving,omitempty"` // the sender stops, and wants no answer
}

// Hail asks a live member whether it runs. It does not wait: Options.OnReply gets the answer, if one arrives.
func (g *Gossip) Hail(node string) { g.sendHail(hail{From: g.self.Node, To: node}) }

// AnswerHails sets whether this node replies to Hail. It does not at first.
func (g *Gossip) AnswerHails(on bool) { g.answers.Store(on) }

// announceStop tells the members that this node stops, because memberlist reports a leave like a failure.
func (g *Gossip) announceStop() {
	for _, m := range g.Members() {
		g.sendHail(hail{From: g.self.Node, To: m.ID, Leaving: true})
	}
}

// noteLeaving records a member's announcement, which may arrive before or after memberlist's report.
func (g *Gossip) noteLeaving(node string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range g.seen[node] {
		g.seen[node][i].leaving = true
		g.seen[node][i].Accused = time.Time{}
	}
}

func (g *Gossip) sendHail(h hail) {
	to := g.named(h.To)
	if to.State != IsAlive {
		return
	}
	message, _ := json.Marshal(h)                                                          // strings always encode
	_ = g.list.SendToAddress(memberlist.Address{Addr: to.address, Name: to.name}, message) // like a lost packet
}

// receiveHail reports whether a message is a hail for this node, and handles it if so.
func (g *Gossip) receiveHail(message []byte) bool {
	var h hail
	if json.Unmarshal(message, &h) != nil || h.To != g.self.Node {
		return false
	}
	switch {
	case h.Leaving:
		g.noteLeaving(h.From)
	case h.Reply && g.onReply != nil:
		g.onReply(h.From)
	case !h.Reply && g.answers.Load():
		g.sendHail(hail{From: h.To, To: h.From, Reply: true})
	}
	return true
}
