package gossip

import (
	"encoding/json"
	"time"
)

// Impairment says why a running node cannot do its share of the work.
type Impairment struct {
	NoLeader bool `json:"l,omitempty"` // it cannot commit results
	NoStore  bool `json:"s,omitempty"` // it can use none of its region's stores
	NoIndex  bool `json:"x,omitempty"` // its index cache is full or loading
}

// Impairment returns what this node advertises.
func (g *Gossip) Impairment() Impairment {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.meta.Impairment
}

// SetImpairment advertises this node's impairment if it has changed. Calls must not overlap or follow Stop.
func (g *Gossip) SetImpairment(i Impairment) {
	if g.Impairment() == i {
		return
	}
	g.mu.Lock()
	g.meta.Impairment = i
	g.mu.Unlock()
	_ = g.list.UpdateNode(time.Millisecond) // the message keeps spreading after the timeout
}

// NodeMeta implements memberlist.Delegate.
func (g *Gossip) NodeMeta(limit int) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	meta, err := json.Marshal(g.meta)
	if err != nil || len(meta) > limit {
		return nil
	}
	return meta
}
