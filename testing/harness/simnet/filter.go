package simnet

import "time"

// Filter is a firewall's rule for what one host starts toward another. It does not affect the streams that the other
// host has dialed.
type Filter struct {
	DropStreams   bool // dials hang, and open streams fall silent in both directions
	RejectStreams bool // dials are refused, and open streams are reset
	DropDatagrams bool
}

// activeFilter is a filter and the time at which it began to drop streams.
type activeFilter struct {
	Filter
	since time.Time
}

// Filter replaces the filter from one host to another. The zero Filter passes everything. Filters are independent of
// cuts, so Heal and HealAll leave them in place.
func (n *Network) Filter(from, to string, f Filter) {
	n.mu.Lock()
	defer n.mu.Unlock()
	way := [2]string{from, to}
	old := n.filters[way]
	if !old.DropStreams {
		old.since = time.Now()
	}
	n.filters[way] = activeFilter{f, old.since}
	for p := range n.pipes {
		switch {
		case p.dialed != way:
		case f.RejectStreams:
			p.reset = true
			p.wakeLocked()
		case old.DropStreams && !f.DropStreams:
			p.healedLocked(old.since)
		}
	}
}

func (n *Network) filter(from, to string) Filter {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.filters[[2]string{from, to}].Filter
}
