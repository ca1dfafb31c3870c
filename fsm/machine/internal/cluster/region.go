package cluster

import (
	"cmp"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/admission"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/encryption"
	"loggia/fsm/machine/internal/galleries"
	"loggia/fsm/machine/internal/releases"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func regionPut(e *apply.Entry, c *command.RegionPut) (*gallery.Region, error) {
	row := c.Region
	row.Created = e.Now()
	if old := e.Region(row.Name); old != nil {
		row.Created = old.Created
		row.Restricted = old.Restricted
		row.Leaving = old.Leaving
		row.Paused = old.Paused
	}
	state.Put(e.Tx, &row)
	return &row, nil
}

func regionRemove(e *apply.Entry, c *command.RegionRemove) (*command.RegionRemoved, error) {
	row := e.Region(c.Region)
	if row == nil {
		return nil, apply.NotFound("region", c.Region)
	}
	if !c.Lost {
		if err := checkRegionUnused(e.View, c.Region, false); err != nil {
			return nil, err
		}
		if e.Knows(feature.RegionReadBacks) && !row.Leaving {
			replicas.RequestReadBacks(e.Tx, c.Region)
		}
	}
	if c.EndTokens {
		if err := endNodeTokens(e, e.Nodes(c.Region)...); err != nil {
			return nil, err
		}
	}

	out := &command.RegionRemoved{}
	galleries.DropTargets(e, c.Region, out)
	for _, n := range e.Nodes(c.Region) {
		replicas.DropLimits(e.Tx, func(k gallery.LimitKey) bool { return k.FromNode == n.ID || k.ToNode == n.ID })
		deleteNode(e.Tx, n)
		replicas.AppendBounded(&out.Nodes, n.ID, out)
	}
	for _, t := range e.JoinTokens() {
		if t.Region == c.Region {
			state.Delete(e.Tx, t)
		}
	}

	disks := replicas.DropReplicas(e.Tx, e.ReplicasOfRegion(c.Region), out)
	for _, s := range e.Stores(c.Region) {
		replicas.DropStore(e.Tx, s)
	}

	replicas.DropLimits(e.Tx, func(k gallery.LimitKey) bool { return k.From == c.Region || k.To == c.Region })
	replicas.DropDistances(e.Tx, c.Region)
	galleries.ReplaceDefaultRegion(e, c.Region, "")
	galleries.MoveMirrors(e, c.Region, "")
	encryption.DropRegionKeys(e.Tx, c.Region)
	releases.DropChannelRegion(e.Tx, c.Region)

	state.Delete(e.Tx, row)
	admission.PruneRegionAccess(e.Tx)
	replicas.ReplanDisks(e.Tx, disks, out)
	return out, nil
}

func regionReadBack(e *apply.Entry, c *command.RegionReadBack) (*apply.None, error) {
	old := e.Region(c.Region)
	if old == nil {
		return nil, apply.NotFound("region", c.Region)
	}
	// While the region has nodes, its kept copies block the removal: a repair from those copies needs the nodes.
	allowKept := len(e.Nodes(c.Region)) == 0
	if err := checkRegionUnused(e.View, c.Region, allowKept); err != nil || old.Leaving {
		return nil, err
	}
	replicas.RequestReadBacks(e.Tx, c.Region)
	row := *old
	row.Leaving = true
	state.Put(e.Tx, &row)
	return nil, nil
}

// repositoryFound records the copies of disks that a reindex has found in a repository after a recovery. It also gives
// the store's region the data key of their domain, without which the region cannot serve them. That grants nothing new,
// because the region had the key when it received the copies.
func repositoryFound(e *apply.Entry, c *command.RepositoryFound) (*apply.None, error) {
	added, err := replicas.KeepFoundCopies(e.Tx, c)
	if added {
		// The copies stay even if no region has the key any more.
		_ = encryption.AssignUploadKey(e.Tx, c.Repository.Domain, e.Store(c.Repository.Store).Region)
	}
	return nil, err
}

// checkRegionUnused returns ErrInUse if anything still needs the region.
func checkRegionUnused(view *state.View, name gallery.RegionName, allowKept bool) error {
	var hasNodes error
	if n := view.Nodes(name); len(n) > 0 {
		hasNodes = apply.Fail(gallery.ErrInUse, string(name),
			"it has %s", apply.DescribeList(n, "node", func(n *gallery.Node) string { return string(n.ID) }))
	}
	if apply.Knows(view, feature.RegionDrain) { // the nodes come last, since moving the data needs them
		return cmp.Or(checkNoVersionNeeds(view, name), checkNoDataIn(view, name, allowKept), hasNodes)
	}
	if v := view.VersionsOfRegion(name); len(v) > 0 {
		return apply.Fail(gallery.ErrInUse, string(name), "it is a target of %s", apply.DescribeList(v, "version", apply.VersionName))
	}
	return cmp.Or(hasNodes, checkNoDataIn(view, name, allowKept))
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
	return apply.Fail(gallery.ErrInUse, string(name), "it is a target of %s; run `loggia region drain %s --to REGION` first",
		apply.DescribeList(needing, noun, apply.VersionName), name)
}

func checkNoDataIn(view *state.View, name gallery.RegionName, allowKept bool) error {
	for _, u := range view.Uploads() {
		if u.Region == name && u.State == gallery.UploadOpen {
			return apply.Fail(gallery.ErrInUse, string(name), "upload %s is open there", u.ID)
		}
	}
	for _, s := range view.SnapshotsOfSubscription("") {
		if s.Location == name {
			return apply.Fail(gallery.ErrInUse, string(name), "it contains snapshot %s", s.Ref)
		}
	}
	for _, r := range view.ReplicasOfRegion(name) {
		if r.Whole() && !healthyInOtherRegion(view, r) {
			return apply.Fail(gallery.ErrInUse, string(name), "it has the last complete replica of disk %s", r.Key.Disk)
		}
	}
	for _, s := range view.Stores(name) {
		if err := replicas.CheckNothingKept(view, s); err != nil && !allowKept {
			return err
		}
	}
	for _, set := range view.EncryptionSets("") {
		if encryption.OnlyDataKeyIn(view, set, name) {
			return apply.Fail(gallery.ErrInUse, string(name), "it holds the only data key of encryption set %s; "+
				"delete the set, or replicate one of its versions to another region", set.Ref.Scope())
		}
	}
	return nil
}

// healthyInOtherRegion reports whether another region has a healthy replica of the same disk.
func healthyInOtherRegion(view *state.View, r *gallery.Replica) bool {
	return slices.ContainsFunc(view.ReplicasOfDisk(r.Key.Disk), func(o *gallery.Replica) bool {
		return o.Key.Region != r.Key.Region && replicas.Dependable(view, o, state.Servable)
	})
}
