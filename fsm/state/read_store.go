package state

import (
	"fmt"
	"slices"
	"strings"

	"loggia/gallery"
	"loggia/internal/failure/failuretext"
)

// StoreNamed returns a region's store by name, or nil.
func (v *View) StoreNamed(region gallery.RegionName, name string) *gallery.Store {
	for _, s := range v.Stores(region) {
		if s.Name == name {
			return s
		}
	}
	return nil
}

// ObservedStatus is VersionStatus for display: a complete replica that cannot be read now counts as Failed.
func (v *View) ObservedStatus(version *gallery.ImageVersion) []gallery.RegionStatus {
	var rows []gallery.Replica
	for _, d := range version.Disks {
		for _, r := range v.ReplicasOfDisk(d.Disk) {
			row := *r
			row.LastError = failuretext.RecordedCause(r.LastError)
			row.Paused = v.PauseOf(r)
			if reason, message := v.ReplicaFault(r); reason != "" {
				row.State = gallery.ReplicaFailed
				row.Reason = reason
				row.LastError = message
			}
			rows = append(rows, row)
		}
	}
	return version.Status(rows)
}

// LastCopies returns the sorted names of the versions and snapshots that have data on a store
// and no readable, complete copy on any other.
func (v *View) LastCopies(id gallery.StoreID) []string {
	goodElsewhere := func(r *gallery.Replica) bool { return r.Store != id && v.Dependable(r, Servable) }
	var disks []gallery.DiskID
	for _, r := range v.ReplicasOfStore(id) {
		if r.Whole() || r.Remains() {
			disks = append(disks, r.Key.Disk)
		}
	}
	for _, t := range v.KeptCopiesInStore(id) {
		disks = append(disks, t.Disk)
	}
	return v.DiskNames(slices.DeleteFunc(disks, func(d gallery.DiskID) bool {
		return slices.ContainsFunc(v.ReplicasOfDisk(d), goodElsewhere)
	}))
}

// maxNamedCopies limits the names in one error message.
const maxNamedCopies = 20

// CheckNoLastCopies returns an ErrInUse that names the store's LastCopies, or nil if it has none.
func (v *View) CheckNoLastCopies(s *gallery.Store) error {
	names := v.LastCopies(s.ID)
	if len(names) == 0 {
		return nil
	}
	text := strings.Join(names[:min(len(names), maxNamedCopies)], ", ")
	if more := len(names) - maxNamedCopies; more > 0 {
		text += fmt.Sprintf(" and %d more (`loggia store list -o json` names all)", more)
	}
	return &gallery.Error{
		Kind:     gallery.ErrInUse,
		Resource: s.Path(),
		Message: "no other store has a readable copy of " +
			text + "; restore the store, delete these, or add --force to accept the data loss",
	}
}

// pullStatus is like VersionStatus, but it counts a replica under repair as complete if the disk has another complete
// replica, because reads fall back to that one. Otherwise "latest" would resolve to an older version during a repair.
func (v *View) pullStatus(version *gallery.ImageVersion) []gallery.RegionStatus {
	var rows []gallery.Replica
	for _, d := range version.Disks {
		all := v.ReplicasOfDisk(d.Disk)
		for _, r := range all {
			row := *r
			if r.Remains() && slices.ContainsFunc(all, (*gallery.Replica).Whole) {
				row.State = gallery.ReplicaCompleted
			}
			rows = append(rows, row)
		}
	}
	return version.Status(rows)
}

// WasComplete reports whether a replica is complete, or was so before it was damaged or its store was lost.
func WasComplete(r *gallery.Replica) bool { return r.Whole() || !r.Table.IsZero() }

// hadEveryDisk reports whether a version targets a region, and that region has or once had a complete replica of each
// of its disks. A disk without a complete replica in any region is assumed to have been there, because the removal of a
// lost store leaves no record of the store's replicas.
func (v *View) hadEveryDisk(row *gallery.ImageVersion, region gallery.RegionName) bool {
	had := func(r *gallery.Replica) bool { return r.Key.Region == region && WasComplete(r) }
	lacks := func(d gallery.VersionDisk) bool {
		rows := v.ReplicasOfDisk(d.Disk)
		return !slices.ContainsFunc(rows, had) && slices.ContainsFunc(rows, (*gallery.Replica).Whole)
	}
	_, targeted := row.Publishing.Target(region)
	return targeted && len(row.Disks) > 0 && len(row.Imports) == 0 && !slices.ContainsFunc(row.Disks, lacks)
}

// Stranded reports whether a replica's data may be on a different store than the recovered cluster state says. That is
// possible if the recorded store has not been seen since the recovery, lacks the data, or was removed.
func (v *View) Stranded(r *gallery.Replica) bool {
	disk := v.Disk(r.Key.Disk)
	store := v.Store(r.Store)
	switch {
	case disk == nil || disk.Created.After(v.Cluster().Recovered) || r.Key.IsMove() || r.Claim != nil:
		return false
	case !r.Whole():
		return r.Reason == gallery.ReasonNoSource
	}
	return r.Damaged() || (store != nil && store.Unserved != "" && v.Repository(r.Repository()).Unsure)
}

// CompleteOutside reports whether one of a version's target regions other than the given one has a healthy replica of each disk.
func (v *View) CompleteOutside(row *gallery.ImageVersion, region gallery.RegionName) bool {
	return slices.ContainsFunc(row.Publishing.TargetRegions, func(t gallery.TargetRegion) bool {
		return t.Region != region && v.completeIn(row, t.Region)
	})
}

// DrainStep is what draining a region does next to a version.
type DrainStep int

// The steps of a drain.
const (
	DrainDone        DrainStep = iota // the version does not target the region
	DrainImporting                    // wait until its import succeeds or it is deleted
	DrainAddTarget                    // add the destination, since the version has no other region
	DrainReplicating                  // wait until another region has the version
	DrainDropTarget
)

// NextDrainStep returns what draining a region does next to a version.
func (v *View) NextDrainStep(row *gallery.ImageVersion, region gallery.RegionName) DrainStep {
	other := func(t gallery.TargetRegion) bool { return t.Region != region && v.Region(t.Region) != nil }
	switch _, targeted := row.Publishing.Target(region); {
	case !targeted:
		return DrainDone
	case len(row.Imports) > 0:
		return DrainImporting
	case !slices.ContainsFunc(row.Publishing.TargetRegions, other):
		return DrainAddTarget
	case v.CompleteOutside(row, region):
		return DrainDropTarget
	}
	return DrainReplicating
}
