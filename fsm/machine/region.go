package machine

import (
	"cmp"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func regionPut(e *entry, c *command.RegionPut) (*gallery.Region, error) {
	row := c.Region
	row.Created = e.Now()
	if old := e.Region(row.Name); old != nil {
		row.Created, row.Restricted = old.Created, old.Restricted
	}
	state.Put(e.Tx, &row)
	return &row, nil
}

func regionRemove(e *entry, c *command.RegionRemove) (*command.RegionRemoved, error) {
	row := e.Region(c.Region)
	if row == nil {
		return nil, notFound("region", c.Region)
	}
	if !c.Lost {
		if err := checkRegionUnused(e.View, c.Region); err != nil {
			return nil, err
		}
	}
	out := &command.RegionRemoved{}
	dropTargets(e, c.Region, out)
	for _, n := range e.Nodes(c.Region) {
		dropLimits(e.Tx, func(k gallery.LimitKey) bool { return k.FromNode == n.ID || k.ToNode == n.ID })
		deleteNode(e.Tx, n)
		appendBounded(&out.Nodes, n.ID, out)
	}
	for _, t := range e.JoinTokens() {
		if t.Region == c.Region {
			state.Delete(e.Tx, t)
		}
	}
	disks := dropReplicas(e.Tx, e.ReplicasOfRegion(c.Region), out)
	for _, s := range e.Stores(c.Region) {
		dropStore(e.Tx, s)
	}
	dropLimits(e.Tx, func(k gallery.LimitKey) bool { return k.From == c.Region || k.To == c.Region })
	dropDistances(e.Tx, c.Region)
	replaceDefaultRegion(e, c.Region, "")
	moveMirrors(e, c.Region, "")
	dropRegionKeys(e.Tx, c.Region)
	dropChannelRegion(e.Tx, c.Region)
	state.Delete(e.Tx, row)
	pruneRegionAccess(e.Tx)
	replanDisks(e.Tx, disks, out)
	return out, nil
}

// checkRegionUnused returns ErrInUse if anything still needs the region.
func checkRegionUnused(view *state.View, name gallery.RegionName) error {
	var hasNodes error
	if n := view.Nodes(name); len(n) > 0 {
		hasNodes = fail(gallery.ErrInUse, string(name), "it has %s", describeList(n, "node", func(n *gallery.Node) string { return string(n.ID) }))
	}
	if knows(view, feature.RegionDrain) { // the nodes come last, since moving the data needs them
		return cmp.Or(checkNoVersionNeeds(view, name), checkNoDataIn(view, name), hasNodes)
	}
	if v := view.VersionsOfRegion(name); len(v) > 0 {
		return fail(gallery.ErrInUse, string(name), "it is a target of %s", describeList(v, "version", versionName))
	}
	return cmp.Or(hasNodes, checkNoDataIn(view, name))
}

// checkNoVersionNeeds fails if a version targets the region. An owner can neither drop a version's home region nor
// change a soft-deleted version, so in those two cases it fails only if no other region has the version.
func checkNoVersionNeeds(view *state.View, name gallery.RegionName) error {
	needing := slices.DeleteFunc(view.VersionsOfRegion(name), func(v *gallery.ImageVersion) bool {
		return v.Location == name && view.CompleteOutside(v, name)
	})
	noun := "version"
	if len(needing) == 0 {
		noun = "soft-deleted version"
		for _, d := range view.AllDeletedVersions() {
			if _, ok := d.Version.Publishing.Target(name); ok && !view.CompleteOutside(&d.Version, name) {
				needing = append(needing, &d.Version)
			}
		}
	}
	if len(needing) == 0 {
		return nil
	}
	return fail(gallery.ErrInUse, string(name), "it is a target of %s; run `loggia region drain %s --to REGION` first",
		describeList(needing, noun, versionName), name)
}

func checkNoDataIn(view *state.View, name gallery.RegionName) error {
	for _, u := range view.Uploads() {
		if u.Region == name && u.State == gallery.UploadOpen {
			return fail(gallery.ErrInUse, string(name), "upload %s is open there", u.ID)
		}
	}
	for _, s := range view.SnapshotsOfSubscription("") {
		if s.Location == name {
			return fail(gallery.ErrInUse, string(name), "it contains snapshot %s", s.Ref)
		}
	}
	for _, r := range view.ReplicasOfRegion(name) {
		if r.Whole() && !healthyInOtherRegion(view, r) {
			return fail(gallery.ErrInUse, string(name), "it has the last complete replica of disk %s", r.Key.Disk)
		}
	}
	for _, set := range view.EncryptionSets("") {
		if onlyDataKeyIn(view, set, name) {
			return fail(gallery.ErrInUse, string(name), "it holds the only data key of encryption set %s; "+
				"delete the set, or replicate one of its versions to another region", set.Ref.Scope())
		}
	}
	return nil
}

// healthyInOtherRegion reports whether another region has a healthy replica of the same disk.
func healthyInOtherRegion(view *state.View, r *gallery.Replica) bool {
	return slices.ContainsFunc(view.ReplicasOfDisk(r.Key.Disk), func(o *gallery.Replica) bool {
		return o.Key.Region != r.Key.Region && replicaHealthy(view, o)
	})
}

// dropTargets removes a region from the targets of all versions.
func dropTargets(e *entry, name gallery.RegionName, out *command.RegionRemoved) {
	for _, v := range e.VersionsOfRegion(name) {
		row := *v
		row.Publishing.TargetRegions = slices.DeleteFunc(slices.Clone(v.Publishing.TargetRegions),
			func(t gallery.TargetRegion) bool { return t.Region == name })
		row.ETag, row.Updated, row.UpdatedBy = e.Index(), e.Now(), e.Principal
		recordUsage(e.Tx, v, &row)
		state.Put(e.Tx, &row)
		appendBounded(&out.Changed, row.Ref, out)
	}
}

// dropReplicas deletes the replicas of a store or region that is being removed, and returns their disks, sorted.
func dropReplicas(tx *state.Tx, rows []*gallery.Replica, out *command.RegionRemoved) []gallery.DiskID {
	var disks []gallery.DiskID
	for _, r := range rows {
		state.Delete(tx, r)
		disks = append(disks, r.Key.Disk)
		out.Replicas++
	}
	slices.Sort(disks)
	return slices.Compact(disks)
}

// dropStore deletes a store with its repositories and tombstones, and abandons its open uploads.
func dropStore(tx *state.Tx, s *gallery.Store) {
	for _, u := range tx.Uploads() {
		if u.Store == s.ID && u.State == gallery.UploadOpen {
			row := *u
			row.State = gallery.UploadAbandoned
			state.Put(tx, &row)
		}
	}
	for _, r := range tx.RepositoriesOfStore(s.ID) {
		state.Delete(tx, r)
	}
	for _, t := range tx.TombstonesOfStore(s.ID) {
		state.Delete(tx, t)
	}
	state.Delete(tx, s)
}

// replanDisks plans the replicas of disks again after some were lost. It adds the versions that have no complete
// replica left to out.NoSource.
func replanDisks(tx *state.Tx, disks []gallery.DiskID, out *command.RegionRemoved) {
	for _, d := range disks {
		versions := tx.VersionsOfDisk(d)
		if !tx.Referred(d) {
			settleDisk(tx, d)
			if len(tx.ReplicasOfDisk(d)) == 0 {
				releaseDisk(tx, d)
			}
			continue
		}
		planDisk(tx, d)
		if slices.ContainsFunc(tx.ReplicasOfDisk(d), (*gallery.Replica).Whole) {
			continue
		}
		for _, v := range versions {
			if !slices.Contains(out.NoSource, v.Ref) {
				appendBounded(&out.NoSource, v.Ref, out)
			}
		}
	}
}

// appendBounded appends to a list in a result, or sets out.More if the list is full.
func appendBounded[T any](list *[]T, x T, out *command.RegionRemoved) {
	if len(*list) == command.MaxListed {
		out.More = true
		return
	}
	*list = append(*list, x)
}
