package machine

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

// repositoryChecked stores the report of a scrub pass. It also maintains the values that span passes: the scrub cycle,
// the number of repairs and the time of the last finding.
func repositoryChecked(e *entry, c *command.RepositoryChecked) (*none, error) {
	old, err := claimedRepository(e.View, c.Repository, c.Claim)
	if err != nil {
		return nil, err
	}
	var before gallery.Check
	if old.Checked != nil {
		before = *old.Checked
	}
	now := c.Turn
	now.Claim, now.Began, now.Ended, now.Damaged = c.Claim, c.Turn.Began.UTC(), e.Now(), slices.Clone(c.Turn.Damaged)
	now.Round, now.Whole, now.Finished, now.LastBad = before.Round, before.Whole, before.Finished, before.LastBad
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
	if e.knows(feature.RecheckOnDamage) && slices.ContainsFunc(now.Damaged, func(id digest.Digest) bool { return !slices.Contains(before.Damaged, id) }) {
		row.Epoch = e.Index() // replications and uploads that rely on the index must reload it (D5)
	}
	concludeRepair(e.Tx, &row)
	state.Put(e.Tx, &row)
	return nil, nil
}
