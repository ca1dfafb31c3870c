package state

import (
	"fmt"
	"slices"
	"strings"

	"loggia/gallery"
	"loggia/internal/failure/failuretext"
	"loggia/internal/feature"
)

// Standing says what a replica is good for. Each standing is one bit, so that a caller can name the set that it accepts.
type Standing uint8

// The standings. A replica has the first one that applies. Damage comes before an outage, because it outlasts one.
const (
	Remains     Standing = 1 << iota // it was complete once, and parts of it may still be stored
	Absent                           // it has not been completed in its store
	Damaged                          // it is complete, but known to have corrupt or missing data
	Unreachable                      // its store cannot be read now
	Keyless                          // its region cannot unwrap the key of its encryption set
	Retiring                         // it can be read, but is removed once another replica is Good
	Good
)

// The sets of standings that several callers accept.
const (
	Servable  = Good | Retiring         // a client can read it now
	Reachable = Servable | Keyless      // its stored bytes can be read now
	Intact    = Reachable | Unreachable // it is complete, and no damage is known
)

// In reports whether a set includes the standing.
func (s Standing) In(accepted Standing) bool { return s&accepted != 0 }

// Standing returns a replica's standing. No other code combines a replica's state with its damage, store or key.
func (v *View) Standing(r *gallery.Replica) Standing {
	switch {
	case r.Remains():
		return Remains
	case !r.Whole():
		return Absent
	case r.Damaged():
		return Damaged
	case !v.Readable(r):
		return Unreachable
	case v.keyFault(r) != "":
		return Keyless
	}
	return servableStanding(r)
}

func servableStanding(r *gallery.Replica) Standing {
	if r.State == gallery.ReplicaRetiring {
		return Retiring
	}
	return Good
}

// Dependable reports whether other copies of a disk may be dropped in favor of r, because its standing is accepted.
// Apply uses it, so it ignores the key below feature.KeylessReplicas. A handler that improves a replica's standing must
// reconcile its disk.
func (v *View) Dependable(r *gallery.Replica, accepted Standing) bool {
	standing := v.Standing(r)
	if standing == Keyless && v.Cluster().Version < feature.KeylessReplicas {
		standing = servableStanding(r)
	}
	return standing.In(accepted)
}

// HasReplica reports whether a disk has a replica with an accepted standing.
func (v *View) HasReplica(disk gallery.DiskID, accepted Standing) bool {
	return slices.ContainsFunc(v.ReplicasOfDisk(disk), func(r *gallery.Replica) bool { return v.Standing(r).In(accepted) })
}

// completeIn reports whether a region has a dependable, Good replica of each disk of a version.
func (v *View) completeIn(row *gallery.ImageVersion, region gallery.RegionName) bool {
	good := func(r *gallery.Replica) bool { return r.Key.Region == region && v.Dependable(r, Good) }
	lacks := func(d gallery.VersionDisk) bool { return !slices.ContainsFunc(v.ReplicasOfDisk(d.Disk), good) }
	return len(row.Imports) == 0 && !slices.ContainsFunc(row.Disks, lacks)
}

// ReplicaFault returns why a complete replica is not Servable. The reason is empty for all other replicas. An outage
// is named before damage, since it also holds up the repair. The message names no location, so tenants may see it.
func (v *View) ReplicaFault(r *gallery.Replica) (gallery.Reason, string) {
	if v.Standing(r).In(Servable | Absent | Remains) {
		return "", ""
	}
	if s := v.Store(r.Store); s != nil && !s.Readable() {
		condition, why := s.Condition()
		reason := gallery.ReasonStoreUnavailable
		if condition == gallery.StoreForbidden {
			reason = gallery.ReasonStoreForbidden
		}
		return reason, fmt.Sprintf("store %s is %s: %s", s.Path(), condition, storeCause(why))
	}
	if fault := v.keyFault(r); fault != "" {
		return gallery.ReasonKeyUnavailable, failuretext.RecordedCause(fault)
	}
	switch {
	case !r.Damaged():
		return gallery.ReasonStoreUnavailable, "its store has been removed"
	case v.Repository(r.Repository()).RepairQueued():
		return r.Reason, "it has corrupt or missing data; repair is queued"
	}
	return r.Reason, "corrupt or missing data is not repaired yet: no reachable store has it intact, or checks.repair is off"
}

// storeCause returns the public form of the reason in a store's row, without the words that repeat the store's state.
func storeCause(reason string) string {
	cause := failuretext.RecordedCause(reason)
	if _, rest, found := strings.Cut(cause, "store is unavailable: "); found {
		return rest
	}
	return cause
}
