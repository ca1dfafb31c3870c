package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"loggia/node/links"
	"loggia/node/status"
)

var (
	descLinkUp = desc("link_up", "1 if this node's requests to a running peer get responses, else 0. Idle links have no value.",
		"peer", "peer_region")
	descLinkUnneeded = desc("link_unneeded", "1 for a failed link between two non-voters that no replica waits for.",
		"peer", "peer_region")
	descLinkRTT = desc("link_rtt_seconds", "Round-trip time from this node to a peer.", "peer", "peer_region")
)

// linkMetrics exports this node's own links. It leaves out the nodes that are down, which have an alert of their own.
type linkMetrics struct{ n *Node }

func (linkMetrics) Describe(out chan<- *prometheus.Desc) {
	out <- descLinkUp
	out <- descLinkUnneeded
	out <- descLinkRTT
}

func (m linkMetrics) Collect(out chan<- prometheus.Metric) {
	exported := map[string]bool{} // a new node may have the address of one that is not removed yet
	view := m.n.machine.View()
	needs := status.LinkNeeds{View: view, Roster: m.n.roster, Links: m.n.links}
	for _, row := range view.Nodes("") {
		l := m.n.links.Link(m.n.id.Node, row.ID)
		if row.ID == m.n.id.Node || l.State == links.Unknown || exported[row.Address] {
			continue
		}
		gauge := func(d *prometheus.Desc, value float64) {
			exported[row.Address] = true
			out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, row.Address, string(row.Region))
		}
		if l.State == links.Up {
			gauge(descLinkUp, 1)
		} else if m.n.roster.LinkFailed(m.n.id.Node, row.ID) {
			gauge(descLinkUp, 0)
			if !needs.Needed(links.Ends{From: m.n.id.Node, To: row.ID}) {
				gauge(descLinkUnneeded, 1)
			}
		}
		if l.State == links.Up && l.RTT > 0 {
			gauge(descLinkRTT, l.RTT.Seconds())
		}
	}
}
