package replicas

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func storePut(e *apply.Entry, c *command.StorePut) (*gallery.Store, error) {
	row := c.Store
	name := string(row.ID)
	if e.Region(row.Region) == nil {
		return nil, apply.NotFound("region", row.Region)
	}
	for _, s := range e.Stores(row.Region) {
		if s.Name == row.Name && s.ID != row.ID {
			return nil, apply.Fail(gallery.ErrConflict, name, "region %q has a store named %q already", row.Region, row.Name)
		}
	}

	row.Created, row.Checked = e.Now(), e.Now()
	if old := e.Store(row.ID); old != nil {
		if row.Region != old.Region || row.Zone != old.Zone || row.Class != old.Class || row.Kind != old.Kind {
			return nil, apply.Fail(gallery.ErrImmutable, name, "a store's region, zone, class and kind cannot be changed")
		}
		row.Created = old.Created
		row.Draining = old.Draining
		row.Nodes = nodeSet(old.Nodes, row.Nodes)
		row.Access = old.Access
	}
	if row.State == "" {
		row.State = gallery.StoreOK
	}
	for _, node := range c.Store.Nodes {
		row.SetAccess(c.Store.AccessOf(node))
	}
	judge(e.View, &row)

	if e.Knows(feature.Adoption) && !e.Cluster().Recovered.IsZero() && e.Store(row.ID) == nil {
		ReindexUnknownRepositories(e.Tx, &row)
	}
	state.Put(e.Tx, &row)

	for _, r := range e.ReplicasOfRegion(row.Region) {
		if r.Store == "" && !e.Knows(feature.StoreOperations) {
			PlanDisk(e.Tx, r.Key.Disk)
		}
	}
	placeRegion(e.Tx, row.Region)
	return &row, nil
}

func storeSetState(e *apply.Entry, c *command.StoreSetState) (*apply.None, error) {
	old := e.Store(c.ID)
	if old == nil {
		return nil, apply.NotFound("store", c.ID)
	}
	row := *old
	row.State = c.State
	row.Reason = c.Reason
	row.Capacity = c.Capacity
	row.Checked = e.Now()
	if len(c.Abilities) > 0 {
		row.Abilities = c.Abilities
	}
	if c.Access != nil {
		row.SetAccess(*c.Access)
		judge(e.View, &row)
	}
	state.Put(e.Tx, &row)
	if row.State != old.State || row.Capacity != old.Capacity && awaitsSpace(e.View, row.Region) {
		placeRegion(e.Tx, row.Region)
	}
	return nil, nil
}

// judge derives a store's state from the verdicts of its nodes. It forgets those of nodes that have left the cluster.
func judge(view *state.View, row *gallery.Store) {
	untracked := len(row.Nodes) == 0 && row.Unserved == "" // no node has reported on it since an upgrade
	if untracked || !apply.Knows(view, feature.StoreVerdicts) {
		return
	}
	for _, a := range row.Access {
		if view.Node(a.Node) == nil {
			row.SetAccess(gallery.StoreAccess{Node: a.Node})
		}
	}
	condition, fault := row.Judge()
	row.State, row.Reason = condition, fault.Reason
}

// awaitsSpace reports whether a region has a replica that could leave a store without space for another one.
func awaitsSpace(view *state.View, region gallery.RegionName) bool {
	return len(view.Stores(region)) > 1 &&
		slices.ContainsFunc(view.ReplicasOfRegion(region), func(r *gallery.Replica) bool { return outOfSpace(view, r) })
}

func storeRemove(e *apply.Entry, c *command.StoreRemove) (*command.RegionRemoved, error) {
	row := e.Store(c.ID)
	if row == nil {
		return nil, apply.NotFound("store", c.ID)
	}

	rows := e.ReplicasOfStore(c.ID)
	if !c.Lost {
		if len(rows) > 0 {
			return nil, apply.Fail(gallery.ErrInUse, row.Name, "it holds %s",
				apply.DescribeList(rows, "replica", func(r *gallery.Replica) string { return r.Key.String() }))
		}
		if err := CheckNothingKept(e.View, row); err != nil {
			return nil, err
		}
		for _, u := range e.Uploads() {
			if u.Store == c.ID && u.State == gallery.UploadOpen {
				return nil, apply.Fail(gallery.ErrInUse, row.Name, "upload %s is open there", u.ID)
			}
		}
	}
	if c.KeepLastCopies {
		if err := e.CheckNoLastCopies(row); err != nil {
			return nil, err
		}
	}

	out := &command.RegionRemoved{}
	disks := DropReplicas(e.Tx, rows, out)
	DropStore(e.Tx, row)
	ReplanDisks(e.Tx, disks, out)
	placeRegion(e.Tx, row.Region)
	return out, nil
}

func storeDrain(e *apply.Entry, c *command.StoreDrain) (*apply.None, error) {
	old := e.Store(c.ID)
	if old == nil {
		return nil, apply.NotFound("store", c.ID)
	}
	row := *old
	row.Draining = !c.Cancel
	state.Put(e.Tx, &row)
	for _, r := range e.ReplicasOfStore(c.ID) {
		if c.Cancel || bestStore(e.View, r.Key, (*gallery.Store).AcceptsReplicas) != nil {
			continue
		}
		where := ""
		if gallery.ClassOfSlot(r.Key.Final().Slot) == gallery.StandardZRS {
			where = " in a zone that its zone-redundant replicas can move to"
		}
		return nil, apply.Fail(gallery.ErrNotAllowed, row.Path(),
			"the region has no other %s store in service%s; add one to a node's configuration first", row.Class, where)
	}
	placeRegion(e.Tx, row.Region)
	return nil, nil
}

func storesServed(e *apply.Entry, c *command.StoresServed) (*apply.None, error) {
	n := e.Node(c.Node)
	if n == nil {
		return nil, apply.NotFound("node", c.Node)
	}
	SetServed(e.Tx, n.Region, c)
	return nil, nil
}

// SetServed records which of its region's stores a node serves.
func SetServed(tx *state.Tx, region gallery.RegionName, c *command.StoresServed) {
	const unserved = "no node serves it"
	for _, s := range tx.Stores(region) {
		row := *s
		row.Nodes = slices.DeleteFunc(slices.Clone(s.Nodes), func(id gallery.NodeID) bool { return id == c.Node })
		if slices.Contains(c.Stores, s.ID) {
			row.Nodes = append(row.Nodes, c.Node)
		}
		row.Nodes = nodeSet(row.Nodes)
		switch fault := slices.IndexFunc(c.Faults, func(f command.StoreFault) bool { return f.ID == s.ID }); {
		case len(row.Nodes) > 0:
			row.Unserved = ""
		case fault >= 0:
			row.Unserved = gallery.ErrorText(unserved + ": " + c.Faults[fault].Reason)
		case row.Unserved == "":
			row.Unserved = unserved
		}
		judge(tx.View, &row)
		state.Put(tx, &row)
	}
	placeRegion(tx, region)
}

// nodeSet returns the sorted union of the lists; nil if it is empty.
func nodeSet(lists ...[]gallery.NodeID) []gallery.NodeID {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

// DropReplicas deletes the replicas of a store or region that is being removed, and returns their disks, sorted.
func DropReplicas(tx *state.Tx, rows []*gallery.Replica, out *command.RegionRemoved) []gallery.DiskID {
	var disks []gallery.DiskID
	for _, r := range rows {
		state.Delete(tx, r)
		disks = append(disks, r.Key.Disk)
		out.Replicas++
	}
	slices.Sort(disks)
	return slices.Compact(disks)
}

// DropStore deletes a store with its repositories and tombstones, and abandons its open uploads.
func DropStore(tx *state.Tx, s *gallery.Store) {
	for _, u := range tx.Uploads() {
		if u.Store == s.ID && u.State == gallery.UploadOpen {
			row := *u
			row.State = gallery.UploadAbandoned
			state.Put(tx, &row)
		}
	}
	if apply.Knows(tx.View, feature.RepositoryRemoval) {
		for _, k := range tx.RepositoryKeys(s.ID) {
			state.Delete(tx, tx.LeaseHistory(k))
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

// ReplanDisks plans the replicas of disks again after some were lost. It adds the versions that have no complete
// replica left to out.NoSource.
func ReplanDisks(tx *state.Tx, disks []gallery.DiskID, out *command.RegionRemoved) {
	for _, d := range disks {
		versions := tx.VersionsOfDisk(d)
		if !tx.Referred(d) {
			reconcileDisk(tx, d)
			if len(tx.ReplicasOfDisk(d)) == 0 {
				ReleaseDisk(tx, d)
			}
			continue
		}
		PlanDisk(tx, d)
		if slices.ContainsFunc(tx.ReplicasOfDisk(d), (*gallery.Replica).Whole) {
			continue
		}
		for _, v := range versions {
			if !slices.Contains(out.NoSource, v.Ref) {
				AppendBounded(&out.NoSource, v.Ref, out)
			}
		}
	}
}

// AppendBounded appends to a list in a result, or sets out.More if the list is full.
func AppendBounded[T any](list *[]T, x T, out *command.RegionRemoved) {
	if len(*list) == command.MaxListed {
		out.More = true
		return
	}
	*list = append(*list, x)
}
