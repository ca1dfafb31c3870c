package status

import (
	"context"
	"slices"
	"sync"

	"loggia/api/peer"
	"loggia/api/v1"
	"loggia/gallery"
)

// AddReads implements status.Service. Nodes that do not respond in time are left out of the sums.
func (b *Board) AddReads(ctx context.Context, status *v1.VersionStatus) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()

	v := b.o.State.View()
	var mu sync.Mutex
	var requests sync.WaitGroup
	for i := range status.Regions {
		region := &status.Regions[i]
		zones := map[string]bool{}
		for _, s := range v.Stores(gallery.RegionName(region.Region)) {
			if s.Class == gallery.ClassStandard && !s.Draining {
				zones[s.Zone] = true
			}
		}
		region.Zones = len(zones)

		var disks []gallery.DiskID
		for _, r := range region.Replicas {
			if id := gallery.DiskID(r.Disk); !slices.Contains(disks, id) {
				disks = append(disks, id)
			}
		}

		for _, node := range v.Nodes(gallery.RegionName(region.Region)) {
			requests.Go(func() {
				counts, err := b.readsOf(ctx, node.ID, disks)
				if err != nil {
					return
				}

				mu.Lock()
				defer mu.Unlock()
				for _, c := range counts {
					for n := range region.Replicas {
						if r := &region.Replicas[n]; r.Disk == string(c.Disk) && r.Slot == c.Slot {
							r.Reads = r.Reads + c.Reads
							r.BytesRead = r.BytesRead + c.Bytes
						}
					}
				}
			})
		}
	}
	requests.Wait()
}

// readsOf returns the read counters of any node.
func (b *Board) readsOf(ctx context.Context, node gallery.NodeID, disks []gallery.DiskID) ([]peer.ReplicaReads, error) {
	switch {
	case node == b.o.Self:
		return b.o.Reader.Reads(disks), nil
	case !b.o.Roster.Reaches(node):
		return nil, gallery.ErrUnavailable
	}
	return b.o.Peers.Reads(ctx, node, disks)
}
