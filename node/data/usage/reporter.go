package usage

import (
	"context"
	"sync"
	"time"

	"loggia/api/peer"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/raftclient"
)

// reportTimeout limits the wait for other nodes.
const reportTimeout = listingWait + time.Second

// Peers asks the Meters of other nodes. *peer.Client implements it.
type Peers interface {
	StoredBytes(ctx context.Context, node gallery.NodeID, store gallery.StoreID, index uint64) (peer.StoredBytes, error)
}

// Reporter describes the usage of any store of the cluster.
type Reporter struct {
	Self   gallery.NodeID
	State  raftclient.State
	Meter  *Meter
	Peers  Peers
	Roster interface{ Reaches(gallery.NodeID) bool }
}

// AddUsage sets the Usage of each store.
func (r Reporter) AddUsage(ctx context.Context, stores []v1.StoreStatus) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	v := r.State.View()
	var requests sync.WaitGroup
	for i := range stores {
		row := v.Store(gallery.StoreID(stores[i].ID))
		if row == nil {
			continue
		}
		requests.Go(func() {
			stored := r.storedBytes(ctx, row, v.Index())
			stores[i].Usage = &v1.StoreUsage{
				Stored:    stored.Bytes,
				Measured:  stored.Measured.UTC(),
				Note:      stored.Note,
				ImageData: imageData(v, row.ID),
			}
		})
	}
	requests.Wait()
}

// storedBytes asks the store's nodes in the same order from everywhere, so that usually only one lists it.
func (r Reporter) storedBytes(ctx context.Context, row *gallery.Store, index uint64) peer.StoredBytes {
	if !row.Readable() {
		return peer.StoredBytes{Note: "the store cannot be read"}
	}
	note := "no node that serves the store is reachable"
	for _, node := range row.Nodes {
		var stored peer.StoredBytes
		var err error
		switch {
		case node == r.Self:
			stored, err = r.Meter.StoredBytes(ctx, row.ID, index)
		case r.Roster.Reaches(node):
			stored, err = r.Peers.StoredBytes(ctx, node, row.ID, index)
		default:
			continue
		}
		if err == nil {
			return stored
		}
		note = "the store's nodes did not respond in time"
	}
	return peer.StoredBytes{Note: note}
}

// imageData sums the guest bytes outside holes of the disks that have a complete replica in a store.
func imageData(v *state.View, store gallery.StoreID) (bytes int64) {
	counted := map[gallery.DiskID]bool{}
	for _, r := range v.ReplicasOfStore(store) {
		if disk := v.Disk(r.Key.Disk); disk != nil && r.Whole() && !counted[disk.ID] {
			counted[disk.ID] = true
			bytes += disk.Data
		}
	}
	return bytes
}
