package replicas

import (
	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

func regionSpread(e *apply.Entry, c *command.RegionSpread) (*apply.None, error) {
	if e.Region(c.Region) == nil {
		return nil, apply.NotFound("region", c.Region)
	}
	if c.Cancel {
		for _, r := range e.ReplicasOfRegion(c.Region) {
			if r.Spreading && !mustMove(e.View, e.Replica(r.Key.Final())) {
				removeReplica(e.Tx, r)
			}
		}
	}
	for _, m := range c.Moves {
		r := e.Replica(gallery.ReplicaKey{Disk: m.Disk, Region: c.Region, Slot: m.Slot})
		if r == nil || e.Replica(r.Key.Move()) != nil {
			continue
		}
		move := newMove(e.Tx, r)
		move.Store = m.To
		move.Spreading = true
		chosen := func(s *gallery.Store) bool { return s.ID == m.To && s.AcceptsReplicas() }
		if bestStore(e.View, move.Key, chosen) != nil && spreads(e.View, move) {
			state.Put(e.Tx, move)
		}
	}
	return nil, nil
}

// spreads reports whether a move belongs to a spread and still has a purpose. Such a move keeps its store through an
// outage, since no other store would serve that purpose.
func spreads(view *state.View, move *gallery.Replica) bool {
	from := view.Replica(move.Key.Final())
	if !move.Spreading || from == nil {
		return false
	}
	to := view.Store(move.Store)
	return from.State == gallery.ReplicaCompleted && from.Store != move.Store && to != nil && !to.Draining
}
