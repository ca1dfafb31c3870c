package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func storePut(e *entry, c *command.StorePut) (*gallery.Store, error) {
	row := c.Store
	name := string(row.ID)
	if e.Region(row.Region) == nil {
		return nil, notFound("region", row.Region)
	}
	for _, s := range e.Stores(row.Region) {
		if s.Name == row.Name && s.ID != row.ID {
			return nil, fail(gallery.ErrConflict, name, "region %q has a store named %q already", row.Region, row.Name)
		}
	}
	row.Created, row.Checked = e.Now(), e.Now()
	if old := e.Store(row.ID); old != nil {
		if row.Region != old.Region || row.Zone != old.Zone || row.Class != old.Class || row.Kind != old.Kind {
			return nil, fail(gallery.ErrImmutable, name, "a store's region, zone, class and kind cannot be changed")
		}
		row.Created, row.Draining, row.Nodes = old.Created, old.Draining, nodeSet(old.Nodes, row.Nodes)
	}
	if row.State == "" {
		row.State = gallery.StoreOK
	}
	if e.knows(feature.Adoption) && !e.Cluster().Recovered.IsZero() && e.Store(row.ID) == nil {
		reindexUnknownRepositories(e.Tx, &row)
	}
	state.Put(e.Tx, &row)
	for _, r := range e.ReplicasOfRegion(row.Region) {
		if r.Store == "" && !e.knows(feature.StoreOperations) {
			planDisk(e.Tx, r.Key.Disk)
		}
	}
	placeRegion(e.Tx, row.Region)
	return &row, nil
}

func storeSetState(e *entry, c *command.StoreSetState) (*none, error) {
	old := e.Store(c.ID)
	if old == nil {
		return nil, notFound("store", c.ID)
	}
	row := *old
	row.State, row.Reason, row.Capacity, row.Checked = c.State, c.Reason, c.Capacity, e.Now()
	if len(c.Abilities) > 0 {
		row.Abilities = c.Abilities
	}
	state.Put(e.Tx, &row)
	if row.State != old.State {
		placeRegion(e.Tx, row.Region)
	}
	return nil, nil
}

func storeRemove(e *entry, c *command.StoreRemove) (*command.RegionRemoved, error) {
	row := e.Store(c.ID)
	if row == nil {
		return nil, notFound("store", c.ID)
	}
	rows := e.ReplicasOfStore(c.ID)
	if !c.Lost {
		if len(rows) > 0 {
			return nil, fail(gallery.ErrInUse, row.Name, "it holds %s", describeList(rows, "replica", func(r *gallery.Replica) string { return r.Key.String() }))
		}
		for _, u := range e.Uploads() {
			if u.Store == c.ID && u.State == gallery.UploadOpen {
				return nil, fail(gallery.ErrInUse, row.Name, "upload %s is open there", u.ID)
			}
		}
	}
	if c.KeepLastCopies {
		if err := e.CheckNoLastCopies(row); err != nil {
			return nil, err
		}
	}
	out := &command.RegionRemoved{}
	disks := dropReplicas(e.Tx, rows, out)
	dropStore(e.Tx, row)
	replanDisks(e.Tx, disks, out)
	placeRegion(e.Tx, row.Region)
	return out, nil
}
