package status

import (
	"context"
	"slices"
	"sync"

	"loggia/api/peer"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/diskspace"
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
		stores := usableStores(v, region)
		requests.Go(func() { region.Serving = b.serving(ctx, stores) })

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

// usableStores returns the stores of a region that serve a version's replicas, or could receive them.
func usableStores(v *state.View, region *v1.RegionStatus) []*gallery.Store {
	return slices.DeleteFunc(v.Stores(gallery.RegionName(region.Region)), func(s *gallery.Store) bool {
		suits := func(r v1.Replica) bool {
			sameClass := (gallery.ClassOfSlot(r.Slot) == gallery.PremiumLRS) == (s.Class == gallery.ClassPremium)
			return r.Store == s.Name || sameClass && s.AcceptsReplicas() && s.State == gallery.StoreOK && mayFit(v, s, r)
		}
		return s.Draining || !slices.ContainsFunc(region.Replicas, suits)
	})
}

// mayFit reports whether a store has space for another replica of r's disk, or has an earlier version that it can share
// data with.
func mayFit(v *state.View, s *gallery.Store, r v1.Replica) bool {
	disk := v.Disk(gallery.DiskID(r.Disk))
	if disk == nil || s.Capacity.Fits(diskspace.WithOverhead(disk.CompressedSize())) {
		return true
	}
	return slices.ContainsFunc(gallery.SlotNumbers(gallery.ClassOfSlot(r.Slot), len(v.Stores(s.Region))), func(slot int) bool {
		return v.RelatedStore(gallery.ReplicaKey{Disk: disk.ID, Region: s.Region, Slot: slot}) == s.ID
	})
}

// serving describes some stores of a region and their nodes.
func (b *Board) serving(ctx context.Context, stores []*gallery.Store) *v1.Serving {
	nodes := map[gallery.NodeID]bool{}
	for _, s := range stores {
		for _, id := range s.Nodes {
			nodes[id] = true
		}
	}
	out := &v1.Serving{Stores: len(stores), Nodes: len(nodes)}
	var direct []gallery.StoreID
	var mu sync.Mutex
	var requests sync.WaitGroup
	for id := range nodes {
		requests.Go(func() {
			settings, err := b.servingOf(ctx, id)
			mu.Lock()
			defer mu.Unlock()
			direct = append(direct, settings.Direct...)
			if err == nil && (out.CacheBytes == nil || settings.CacheBytes < *out.CacheBytes) {
				out.CacheBytes = &settings.CacheBytes
			}
		})
	}
	requests.Wait()
	out.DirectReads = len(stores) > 0 && !slices.ContainsFunc(stores, func(s *gallery.Store) bool { return !slices.Contains(direct, s.ID) })
	return out
}

func (b *Board) servingOf(ctx context.Context, node gallery.NodeID) (peer.Serving, error) {
	switch {
	case node == b.o.Self:
		return b.o.Serving.Serving(), nil
	case !b.o.Roster.Reaches(node):
		return peer.Serving{}, gallery.ErrUnavailable
	}
	return b.o.Peers.Serving(ctx, node)
}
