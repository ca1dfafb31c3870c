package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func distancePut(e *entry, c *command.DistancePut) (*gallery.Distance, error) {
	row := c.Distance
	for _, r := range []gallery.RegionName{row.Pair.A, row.Pair.B} {
		if e.Region(r) == nil {
			return nil, notFound("region", r)
		}
	}
	row.Updated, row.By = e.Now(), e.Principal
	state.Put(e.Tx, &row)
	return &row, nil
}

func distanceRemove(e *entry, c *command.DistanceRemove) (*none, error) {
	row := e.Distance(c.Pair)
	if row == nil {
		return nil, notFound("distance", c.Pair)
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

// dropDistances deletes the link costs of a removed region.
func dropDistances(tx *state.Tx, r gallery.RegionName) {
	for _, d := range tx.Distances() {
		if d.Pair.A == r || d.Pair.B == r {
			state.Delete(tx, d)
		}
	}
}
