package replication

import (
	"cmp"
	"context"
	"slices"

	"loggia/api/sample"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/bases"
	"loggia/node/data/deltas"
	"loggia/transfer/replicate"
	"loggia/transfer/repository"
)

// baseChoice describes the bases of a replica: disks with the same LUN that are complete in the same repository. Disks
// with other LUNs have little in common. Replicas completed before a cluster recovery are skipped, because they may
// have lost data. Of several versions that use the disk, the first with a usable sibling counts.
func baseChoice(v *state.View, disk *gallery.Disk, r *gallery.Replica) (c bases.Choice, first *gallery.Disk) {
	for _, version := range v.VersionsOfDisk(disk.ID) {
		at := slices.IndexFunc(version.Disks, func(d gallery.VersionDisk) bool { return d.Disk == disk.ID })
		c = bases.Choice{State: v, Target: version.Ref, Usable: func(_ *gallery.ImageVersion, d gallery.VersionDisk) bool {
			if d.LUN != version.Disks[at].LUN || d.Disk == disk.ID {
				return false
			}
			other := v.Replica(gallery.ReplicaKey{Disk: d.Disk, Region: r.Key.Region, Slot: r.Key.Final().Slot})
			if other == nil || other.Store != r.Store || v.Disk(d.Disk).Domain != disk.Domain {
				return false
			}
			return v.Standing(other).In(state.Intact) && other.Finished.After(v.Cluster().Recovered)
		}}
		if found := c.Siblings(1); len(found) > 0 {
			return c, found[0].Disks[0]
		}
	}
	return c, nil
}

// base returns the disk whose trees a replication compares with its own, or nil.
func base(v *state.View, disk *gallery.Disk, r *gallery.Replica) *gallery.Disk {
	_, first := baseChoice(v, disk, r)
	return first
}

// deltaOptions returns nil if the job cannot use deltas. With several candidates, the run chooses the base once it has
// seen what is missing.
func (j *job) deltaOptions(v *state.View, disk *gallery.Disk, r *gallery.Replica, target *repository.View) *replicate.DeltaOptions {
	against := func(old *gallery.Disk) *replicate.DeltaOptions {
		if old == nil {
			return nil
		}
		options := j.l.o.Deltas.Receiving(deltas.Pair{Disk: disk, Base: old}, target, j.l.o.Encoder)
		j.mayUseDeltas.Store(options != nil)
		return options
	}
	choice, first := baseChoice(v, disk, r)
	usable := choice.Usable
	choice.Usable = func(row *gallery.ImageVersion, d gallery.VersionDisk) bool {
		return usable(row, d) && sourceHas(v, disk.ID, d.Disk, r.Key.Region)
	}
	if usable == nil || !j.l.o.Deltas.Enabled() || !choice.HasAlternative() {
		return against(first)
	}
	return j.l.o.Deltas.ReceivingLater(func(ctx context.Context, anchors []replicate.Anchor) *replicate.DeltaOptions {
		s := make(sample.Sample, len(anchors))
		for i, a := range anchors {
			s[i] = sample.PointOf(a.Span, a.ID)
		}
		return against(cmp.Or(choice.ForDeltas(ctx, bases.InRepository{Nodes: target}, s), first))
	})
}

// sourceHas reports whether another region has both disks, and so can make deltas.
func sourceHas(v *state.View, disk, base gallery.DiskID, here gallery.RegionName) bool {
	sources := map[gallery.RegionName]bool{}
	for _, r := range v.ReplicasOfDisk(disk) {
		if r.Whole() && r.Key.Region != here {
			sources[r.Key.Region] = true
		}
	}
	return slices.ContainsFunc(v.ReplicasOfDisk(base), func(r *gallery.Replica) bool { return r.Whole() && sources[r.Key.Region] })
}
