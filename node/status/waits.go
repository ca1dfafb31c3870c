package status

import (
	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Wait is the reason for which a node's scheduler has not started a replica.
type Wait struct {
	Key
	Step      string
	Note      string
	Tentative bool // the reason of another node of the region takes precedence
}

// MaxWaits is how many waits a node reports, from the front of its queue.
const MaxWaits = 1000

// NoteReindex is the reason of a replica that AwaitsReindex.
const NoteReindex = "the store is rebuilding its index"

// AwaitsReindex reports whether a replica's repository is being reindexed in a recovered cluster. Writers see it as empty
// until then, and would download and store again what it holds. A high priority does not wait.
func AwaitsReindex(v *state.View, r *gallery.Replica) bool {
	cluster := v.Cluster()
	if cluster == nil || cluster.Recovered.IsZero() || r.Priority == gallery.PriorityHigh {
		return false
	}
	row := v.Repository(r.Repository())
	failed := row.Checked != nil && row.Checked.Failed && row.Checked.Ended.After(cluster.Recovered)
	return row.Unsure && !failed
}

// SetWaits replaces the waits with those of the scheduler's last decision.
func (r *Registry) SetWaits(waits []Wait) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waits = waits
}

func (r *Registry) liveWaits() (out []peer.Live) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range r.waits {
		out = append(out, peer.Live{Waiting: gallery.DiskID(w.Disk), Slot: w.Slot, Step: w.Step, Note: w.Note, Tentative: w.Tentative})
	}
	return out
}

// addWaits adds the waits that a node of a region has reported, unless the replica has been claimed since.
func addWaits(out map[gallery.ReplicaKey]detail, v *state.View, region gallery.RegionName, reported []peer.Live) {
	for _, l := range reported {
		if l.Waiting == "" {
			continue
		}
		key := gallery.ReplicaKey{Disk: l.Waiting, Region: region, Slot: l.Slot}
		if old, known := out[key]; known && !old.Tentative {
			continue
		}
		if row := v.Replica(key); row != nil && row.Claim == nil {
			out[key] = detail{Live: l}
		}
	}
}
