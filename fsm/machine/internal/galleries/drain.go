package galleries

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/encryption"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// regionDrain is cluster administration, so locks, quotas and region restrictions do not stop it.
func regionDrain(e *apply.Entry, c *command.RegionDrain) (*command.RegionDrained, error) {
	for _, name := range []gallery.RegionName{c.Region, c.To} {
		if e.Region(name) == nil {
			return nil, apply.NotFound("region", name)
		}
	}
	standard := gallery.TargetRegion{Region: c.To, ReplicaCount: 1, StorageClass: gallery.StandardLRS}
	if _, err := gallery.Slots(standard, replicas.StoresOf(e.View, c.To)); err != nil {
		return nil, apply.Invalid(string(c.Region), "to", "region %q has no standard store; name another region", c.To)
	}

	ReplaceDefaultRegion(e, c.Region, c.To)
	MoveMirrors(e, c.Region, c.To)

	out := &command.RegionDrained{}
	drain := func(old *gallery.ImageVersion, put func(*gallery.ImageVersion)) error {
		if out.Changed == command.MaxListed {
			return nil
		}

		row := *old
		note := "removed from region " + string(c.Region)
		switch e.NextDrainStep(old, c.Region) {
		case state.DrainDropTarget:
			dropTarget(&row, c.Region)
			if e.Knows(feature.DrainKeepsLatest) && row.Publishing.ExcludedEverywhere() && !old.Publishing.ExcludedEverywhere() {
				row.ExcludedByDrain = true
			}
		case state.DrainAddTarget:
			if err := addTarget(e.Tx, &row, old, c.Region, c.To); err != nil {
				return apply.WithResource(err, old.Ref.String())
			}
			note = "added to region " + string(c.To)
			if e.Knows(feature.DrainKeepsLatest) && keepLatest(e.View, &row, c.To) {
				note += " and excluded from latest"
			}
		default:
			return nil
		}

		row.ETag = e.Index()
		row.Updated = e.Now()
		row.UpdatedBy = e.Principal
		put(&row)
		recordDrain(e, &command.VersionPut{Version: row}, note, c.Region)
		out.Changed++
		return nil
	}

	rows := e.VersionsOfRegion(c.Region)
	if e.Knows(feature.DrainKeepsLatest) { // highest version first, so that keepLatest is not misled by a lower one that this drain added
		slices.SortStableFunc(rows, func(a, b *gallery.ImageVersion) int { return b.Ref.Version.Compare(a.Ref.Version) })
	}
	for _, old := range rows {
		if err := drain(old, func(row *gallery.ImageVersion) { putVersion(e.Tx, row) }); err != nil {
			return nil, err
		}
	}
	for _, old := range e.AllDeletedVersions() {
		if err := drain(&old.Version, func(row *gallery.ImageVersion) { putDeletedVersion(e.Tx, old, row) }); err != nil {
			return nil, err
		}
	}

	for _, listed := range e.SnapshotsOfSubscription("") {
		if listed.Location != c.Region || listed.Disk == "" || out.Changed == command.MaxListed {
			continue
		}
		row := *e.Snapshot(listed.Ref) // moving another snapshot of its disk may have changed it
		row.Location = c.To
		row.ETag = e.Index()
		row.Updated = e.Now()
		row.UpdatedBy = e.Principal
		state.Put(e.Tx, &row)
		for _, d := range row.Disks() {
			replicas.PlanDisk(e.Tx, d.Disk) // the old replica stays until the new one is complete
		}
		recordDrain(e, &command.SnapshotPut{Snapshot: row}, "moved to region "+string(c.To), c.Region)
		out.Changed++
	}
	return out, nil
}

// recordDrain logs what a drain did to a resource, so that its owner sees it in the activity log.
func recordDrain(e *apply.Entry, write command.UserCommand, what string, drained gallery.RegionName) {
	event := e.NewEvent(write)
	event.Origin = gallery.Origin{CallerName: event.CallerName, Note: what + ": an operator drains region " + string(drained)}
	apply.AppendEvent(e.Tx, *event)
}

// addTarget adds the region to as a target of a version, with the same replicas as in the region from. If to lacks the
// stores for those, it gets one standard replica.
func addTarget(tx *state.Tx, row, old *gallery.ImageVersion, from, to gallery.RegionName) error {
	t, _ := row.Publishing.Target(from)
	t.Region = to
	for _, set := range t.ReplicaSets() {
		if _, err := gallery.Slots(set, replicas.StoresOf(tx.View, to)); err != nil {
			t.ReplicaCount = 1
			t.StorageClass = gallery.StandardLRS
			t.Additional = gallery.ReplicaCounts{}
		}
	}

	for _, gone := range old.Publishing.TargetRegions { // a soft-deleted version can name regions that were removed
		if gone.Region != from {
			dropTarget(row, gone.Region)
		}
	}
	row.Publishing.TargetRegions = append(slices.Clone(row.Publishing.TargetRegions), t)

	if to != row.Location {
		row.Encryption = slices.DeleteFunc(slices.Clone(row.Encryption), func(d gallery.DiskEncryption) bool { return d.Region == to })
		for _, d := range old.Encryption {
			if d.Region != row.Location {
				continue
			}
			if owner := tx.EncryptionSet(d.Set); owner != nil && owner.KeyIn(to) != nil {
				d.Set = owner.KeyIn(to).Set // the set that wraps the data key in that region
			}
			d.Region = to
			row.Encryption = append(row.Encryption, d)
		}
	}
	return encryption.AssignKeys(tx, row, old)
}

// keepLatest runs after addTarget. It excludes the version from latest in the added region if it would replace the
// latest version there. It sets the version-wide flag, which the owner can see and clear, and overrides the flag for
// the drained region.
func keepLatest(view *state.View, row *gallery.ImageVersion, region gallery.RegionName) (excluded bool) {
	latest := view.Latest(region, row.Ref.ImageRef)
	if latest == nil || view.CompareAsLatest(row, latest) < 0 || row.Publishing.ExcludedFromLatest(region) {
		return false
	}
	row.Publishing.ExcludeFromLatest = true
	row.ExcludedByDrain = true
	for i := range row.Publishing.TargetRegions { // addTarget has cloned them
		t := &row.Publishing.TargetRegions[i]
		t.ExcludeFromLatest = nil
		if t.Region != region {
			t.ExcludeFromLatest = new(false)
		}
	}
	return true
}

// staysExcludedByDrain reports whether a write keeps ExcludedByDrain: it must not change the exclusion in any region.
func staysExcludedByDrain(row, old *gallery.ImageVersion) bool {
	return old != nil && old.ExcludedByDrain && !slices.ContainsFunc(row.Publishing.TargetRegions, func(t gallery.TargetRegion) bool {
		return row.Publishing.ExcludedFromLatest(t.Region) != old.Publishing.ExcludedFromLatest(t.Region)
	})
}

// dropTarget removes a region from a version. The encryption sets of its location stay, since they select the data keys.
func dropTarget(row *gallery.ImageVersion, region gallery.RegionName) {
	row.Publishing.TargetRegions = slices.DeleteFunc(slices.Clone(row.Publishing.TargetRegions),
		func(t gallery.TargetRegion) bool { return t.Region == region })
	if region != row.Location {
		row.Encryption = slices.DeleteFunc(slices.Clone(row.Encryption), func(d gallery.DiskEncryption) bool { return d.Region == region })
	}
}

func putDeletedVersion(tx *state.Tx, old *gallery.DeletedVersion, version *gallery.ImageVersion) {
	recordUsage(tx, &old.Version, version)
	row := *old
	row.Version = *version
	state.Put(tx, &row)
	for _, d := range version.Disks {
		replicas.PlanDiskForOne(tx, d.Disk)
	}
}

// DropTargets removes a region from the targets of all versions.
func DropTargets(e *apply.Entry, name gallery.RegionName, out *command.RegionRemoved) {
	for _, v := range e.VersionsOfRegion(name) {
		row := *v
		row.Publishing.TargetRegions = slices.DeleteFunc(slices.Clone(v.Publishing.TargetRegions),
			func(t gallery.TargetRegion) bool { return t.Region == name })
		row.ETag = e.Index()
		row.Updated = e.Now()
		row.UpdatedBy = e.Principal
		recordUsage(e.Tx, v, &row)
		state.Put(e.Tx, &row)
		replicas.AppendBounded(&out.Changed, row.Ref, out)
	}
}
