package node

import (
	"net/http"

	"loggia/api/peer"
	"loggia/gallery"
	"loggia/node/data/usage"
)

// meterStores creates the meter of this node's stores.
func (n *Node) meterStores(p *parts) {
	p.meter = usage.NewMeter(n.machine, p.region.repos)
	n.life.onStop("store usage", p.meter.Close)
}

// serveStoredBytes lets the members of the cluster ask this node's meter.
func (n *Node) serveStoredBytes(meter *usage.Meter, next http.Handler) http.Handler {
	requireMember := func(r *http.Request) error {
		id, err := peerOf(r)
		if err == nil && n.machine.View().Node(id) == nil {
			return &gallery.Error{Kind: gallery.ErrForbidden, Resource: string(id), Message: "is not a member of this cluster"}
		}
		return err
	}
	return peer.StoredBytesHandler(meter, requireMember, next, n.logger("peers"))
}
