package replicas

import (
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

func limitPut(e *apply.Entry, c *command.LimitPut) (*gallery.Limit, error) {
	row := c.Limit
	for _, r := range []gallery.RegionName{row.Key.From, row.Key.To} {
		if r != "" && e.Region(r) == nil {
			return nil, apply.NotFound("region", r)
		}
	}
	for _, n := range []gallery.NodeID{row.Key.FromNode, row.Key.ToNode} {
		if n != "" && e.Node(n) == nil {
			return nil, apply.NotFound("node", n)
		}
	}
	row.Updated = e.Now()
	row.By = e.Principal
	state.Put(e.Tx, &row)
	return &row, nil
}

func limitRemove(e *apply.Entry, c *command.LimitRemove) (*apply.None, error) {
	row := e.Limit(c.Key)
	if row == nil {
		return nil, apply.NotFound("limit", c.Key)
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

// DropLimits deletes the bandwidth limits whose keys match, such as those of a removed region or node.
func DropLimits(tx *state.Tx, of func(gallery.LimitKey) bool) {
	for _, l := range tx.Limits() {
		if of(l.Key) {
			state.Delete(tx, l)
		}
	}
}

func transferPause(e *apply.Entry, c *command.TransferPause) (*command.Steered, error) {
	rows, err := replicasToPause(e.View, c.Version, c.Regions)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, (*gallery.Replica).Whole)
	if len(rows) == 0 {
		return nil, apply.Fail(gallery.ErrConflict, c.Version.String(), "there is nothing to pause: all replicas are complete")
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

func transferResume(e *apply.Entry, c *command.TransferResume) (*command.Steered, error) {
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
		row.Paused = nil
		row.NextRetry = time.Time{}
		state.Put(e.Tx, &row)
		out.Replicas++
	}
	return out, nil
}

func regionPause(e *apply.Entry, c *command.RegionPause) (*command.Steered, error) {
	old := e.Region(c.Region)
	if old == nil {
		return nil, apply.NotFound("region", c.Region)
	}
	out := &command.Steered{}
	if c.Resume == (old.Paused == nil) {
		return out, nil
	}
	region := *old
	region.Paused = nil
	if !c.Resume {
		region.Paused = &gallery.Pause{Since: e.Now(), By: e.Principal}
	}
	state.Put(e.Tx, &region)

	for _, r := range e.ReplicasOfRegion(c.Region) {
		if r.Whole() || r.Paused != nil {
			continue
		}
		out.Replicas++
		if c.Resume && !r.NextRetry.IsZero() {
			row := *r
			row.NextRetry = time.Time{}
			state.Put(e.Tx, &row)
		}
	}
	return out, nil
}

// replicasToPause returns the replicas of a version's disks in the given target regions, or in all regions if none is
// given.
func replicasToPause(view *state.View, ref gallery.VersionRef, regions []gallery.RegionName) ([]*gallery.Replica, error) {
	v := view.Version(ref)
	if v == nil {
		return nil, apply.NotFound("image version", ref)
	}
	for _, r := range regions {
		if _, ok := v.Publishing.Target(r); !ok {
			return nil, apply.Invalid(ref.String(), "regions", "%s is not a target region of the version", r)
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

func distancePut(e *apply.Entry, c *command.DistancePut) (*gallery.Distance, error) {
	row := c.Distance
	for _, r := range []gallery.RegionName{row.Pair.A, row.Pair.B} {
		if e.Region(r) == nil {
			return nil, apply.NotFound("region", r)
		}
	}
	row.Updated = e.Now()
	row.By = e.Principal
	state.Put(e.Tx, &row)
	return &row, nil
}

func distanceRemove(e *apply.Entry, c *command.DistanceRemove) (*apply.None, error) {
	row := e.Distance(c.Pair)
	if row == nil {
		return nil, apply.NotFound("distance", c.Pair)
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

// DropDistances deletes the link costs of a removed region.
func DropDistances(tx *state.Tx, r gallery.RegionName) {
	for _, d := range tx.Distances() {
		if d.Pair.A == r || d.Pair.B == r {
			state.Delete(tx, d)
		}
	}
}
