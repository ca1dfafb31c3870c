package machine

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func replicaDamaged(e *entry, c *command.ReplicaDamaged) (*none, error) {
	r := e.Replica(c.Replica)
	if r == nil || r.Store != c.Store {
		return nil, notFound("replica", c.Replica)
	}
	if r.Whole() {
		row := *r
		row.Reason = gallery.ReasonDamaged
		state.Put(e.Tx, &row)
	}
	repo := *e.Repository(r.Repository())
	repair := gallery.Repair{Index: e.Index(), Queued: true}
	if repo.RepairQueued() { // a repeated report must not invalidate the scrub that is running
		repair.Index, repair.Packs = repo.Repair.Index, slices.Clone(repo.Repair.Packs)
	}
	for _, id := range c.Packs {
		if len(repair.Packs) < gallery.MaxDamaged && !slices.Contains(repair.Packs, id) {
			repair.Index, repair.Packs = e.Index(), append(repair.Packs, id)
		}
	}
	repo.Repair = &repair
	state.Put(e.Tx, &repo)
	return nil, nil
}

// concludeRepair updates repo.Repair when a scrub that started after the latest report has finished.
func concludeRepair(tx *state.Tx, repo *gallery.Repository) {
	scrub := repo.Checked
	if repo.Repair == nil || scrub.More || scrub.Failed || scrub.Claim < repo.Repair.Index {
		return
	}
	unindexed := scrub.Found.Unindexed > 0 && scrub.Repaired == 0
	if len(scrub.Damaged) > 0 || scrub.Message != "" || unindexed {
		repo.Repair = &gallery.Repair{Index: repo.Repair.Index}
		return
	}
	repo.Repair = nil
	for _, r := range tx.ReplicasOfStore(repo.Key.Store) {
		if r.Repository() == repo.Key && r.Whole() && r.Reason == gallery.ReasonDamaged {
			row := *r
			row.Reason = ""
			state.Put(tx, &row)
			settleDisk(tx, r.Key.Disk)
		}
	}
}
