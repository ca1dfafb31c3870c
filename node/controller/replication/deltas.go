package replication

import (
	"context"

	"loggia/api/peer"
	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/replicate"
)

// SendsDeltas implements replicate.DeltaSource. Links within a region are too fast for deltas.
func (n *sourceNode) SendsDeltas() bool { return n.region != n.f.Region }

// FetchDeltas implements replicate.DeltaSource.
func (n *sourceNode) FetchDeltas(ctx context.Context, base string, want []chunk.ID, spans []int64,
	fn func([]replicate.Arrived) error) ([]chunk.ID, error) {
	return n.f.Peers.Deltas(ctx, n.id, n.disk, peer.Base{Disk: gallery.DiskID(base), Spans: spans}, n.f.Scratch, want, fn)
}
