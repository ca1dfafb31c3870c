package machine

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func limitPut(e *entry, c *command.LimitPut) (*gallery.Limit, error) {
	row := c.Limit
	for _, r := range []gallery.RegionName{row.Key.From, row.Key.To} {
		if r != "" && e.Region(r) == nil {
			return nil, notFound("region", r)
		}
	}
	for _, n := range []gallery.NodeID{row.Key.FromNode, row.Key.ToNode} {
		if n != "" && e.Node(n) == nil {
			return nil, notFound("node", n)
		}
	}
	row.Updated, row.By = e.Now(), e.Principal
	state.Put(e.Tx, &row)
	return &row, nil
}

func limitRemove(e *entry, c *command.LimitRemove) (*none, error) {
	row := e.Limit(c.Key)
	if row == nil {
		return nil, notFound("limit", c.Key)
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

// dropLimits deletes the bandwidth limits whose keys match, such as those of a removed region or node.
func dropLimits(tx *state.Tx, of func(gallery.LimitKey) bool) {
	for _, l := range tx.Limits() {
		if of(l.Key) {
			state.Delete(tx, l)
		}
	}
}

func transferPause(e *entry, c *command.TransferPause) (*command.Steered, error) {
	rows, err := replicasToPause(e.View, c.Version, c.Regions)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, (*gallery.Replica).Whole)
	if len(rows) == 0 {
		return nil, fail(gallery.ErrConflict, c.Version.String(), "there is nothing to pause: all replicas are complete")
	}
	out := &command.Steered{}
	for _, r := range rows {
		if r.Paused != nil {
			continue
		}
		row := *r
		row.Paused = &gallery.Pause{Since: e.Now(), By: e.Principal}
		state.Put(e.Tx, &row)
		out.Replicas++
	}
	return out, nil
}

func transferResume(e *entry, c *command.TransferResume) (*command.Steered, error) {
	rows, err := replicasToPause(e.View, c.Version, c.Regions)
	if err != nil {
		return nil, err
	}
	out := &command.Steered{}
	for _, r := range rows {
		if r.Paused == nil {
			continue
		}
		row := *r
		row.Paused, row.NextRetry = nil, zeroTime
		state.Put(e.Tx, &row)
		out.Replicas++
	}
	return out, nil
}

// replicasToPause returns the replicas of a version's disks in the given target regions, or in all regions if none is
// given.
func replicasToPause(view *state.View, ref gallery.VersionRef, regions []gallery.RegionName) ([]*gallery.Replica, error) {
	v := view.Version(ref)
	if v == nil {
		return nil, notFound("image version", ref)
	}
	for _, r := range regions {
		if _, ok := v.Publishing.Target(r); !ok {
			return nil, invalid(ref.String(), "regions", "%s is not a target region of the version", r)
		}
	}
	var out []*gallery.Replica
	for i, d := range v.Disks {
		if slices.ContainsFunc(v.Disks[:i], func(o gallery.VersionDisk) bool { return o.Disk == d.Disk }) {
			continue
		}
		for _, r := range view.ReplicasOfDisk(d.Disk) {
			if len(regions) == 0 || slices.Contains(regions, r.Key.Region) {
				out = append(out, r)
			}
		}
	}
	return out, nil
}
