package replicas

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

// repositoryChecked stores the report of a scrub pass. It also maintains the values that span passes: the scrub cycle,
// the number of repairs and the time of the last finding.
func repositoryChecked(e *apply.Entry, c *command.RepositoryChecked) (*apply.None, error) {
	old, err := claimedRepository(e.View, c.Repository, c.Claim)
	if err != nil {
		return nil, err
	}

	var before gallery.Check
	if old.Checked != nil {
		before = *old.Checked
	}

	now := c.Turn
	now.Claim = c.Claim
	now.Began = c.Turn.Began.UTC()
	now.Ended = e.Now()
	now.Damaged = slices.Clone(c.Turn.Damaged)
	now.Round = before.Round
	now.Whole = before.Whole
	now.Finished = before.Finished
	now.LastBad = before.LastBad
	now.Repairs = before.Repairs + c.Turn.Repaired
	if before.Claim == c.Claim { // not the first report of this pass
		now.Repaired += before.Repaired
	}

	if now.Round.IsZero() {
		now.Round = now.Began
	}
	if c.Wrapped {
		now.Whole, now.Round = e.Now(), e.Now()
		now.Finished++
	}
	if now.Found.Bad() > 0 {
		now.LastBad = e.Now()
	}

	row := *old
	row.Checked = &now
	isNew := func(id digest.Digest) bool { return !slices.Contains(before.Damaged, id) }
	if e.Knows(feature.RecheckOnDamage) && slices.ContainsFunc(now.Damaged, isNew) {
		row.Epoch = e.Index() // replications and uploads that rely on the index must reload it (D5)
	}
	concludeRepair(e.Tx, &row)
	state.Put(e.Tx, &row)
	return nil, nil
}

func replicaDamaged(e *apply.Entry, c *command.ReplicaDamaged) (*apply.None, error) {
	r := e.Replica(c.Replica)
	if r == nil || r.Store != c.Store {
		return nil, apply.NotFound("replica", c.Replica)
	}
	if r.Whole() {
		row := *r
		row.Reason = gallery.ReasonDamaged
		state.Put(e.Tx, &row)
	}
	switch repo := *e.Repository(r.Repository()); {
	case repo.Claim == nil || repo.Claim.Epoch != c.Claim:
		queueRepair(e.Tx, repo.Key, c.Packs)
	case repo.Repair == nil:
		repo.Repair = &gallery.Repair{Index: c.Claim, Queued: true, Packs: slices.Clone(c.Packs)}
		state.Put(e.Tx, &repo)
	}
	return nil, nil
}

func queueRepair(tx *state.Tx, k gallery.RepositoryKey, packs []digest.Digest) {
	repo := *tx.Repository(k)
	repair := gallery.Repair{Index: tx.Index(), Queued: true}
	if repo.RepairQueued() { // a repeated report must not invalidate the scrub that is running
		repair.Index = repo.Repair.Index
		repair.Packs = slices.Clone(repo.Repair.Packs)
	}
	for _, id := range packs {
		if len(repair.Packs) < gallery.MaxDamaged && !slices.Contains(repair.Packs, id) {
			repair.Index = tx.Index()
			repair.Packs = append(repair.Packs, id)
		}
	}
	repo.Repair = &repair
	state.Put(tx, &repo)
}

func replicaRepaired(e *apply.Entry, c *command.ReplicaRepaired) (*apply.None, error) {
	r := e.Replica(c.Replica)
	if r == nil {
		return nil, apply.NotFound("replica", c.Replica)
	}
	repo, err := claimedRepository(e.View, r.Repository(), c.Claim)
	if err == nil && (repo.Repair == nil || repo.Repair.Index <= c.Claim) && (c.Twin == "" || takeTable(e.Tx, r.Key.Disk, c.Twin)) {
		clearDamage(e.Tx, e.Replica(c.Replica))
	}
	return nil, err
}

// takeTable gives a disk whose complete replicas are all damaged the frame table of a disk with the same content.
func takeTable(tx *state.Tx, id, from gallery.DiskID) bool {
	disk := *tx.Disk(id)
	twin := tx.Disk(from)
	all := tx.ReplicasOfDisk(id)
	if twin == nil || twin.Root != disk.Root || twin.Domain != disk.Domain || tx.HasReplica(id, state.Intact) {
		return false
	}
	disk.Table = twin.Table
	state.Put(tx, &disk)
	for _, r := range all {
		if row := *r; !row.Table.IsZero() {
			row.Table = twin.Table
			state.Put(tx, &row)
		}
	}
	return true
}

func clearDamage(tx *state.Tx, r *gallery.Replica) {
	if tx.Standing(r) == state.Damaged {
		row := *r
		row.Reason = ""
		state.Put(tx, &row)
		reconcileDisk(tx, r.Key.Disk)
	}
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
		if r.Repository() == repo.Key {
			clearDamage(tx, r)
		}
	}
}
