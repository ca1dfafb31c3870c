package galleries

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// writesPerRecord bounds the size of a row.
const writesPerRecord = 128

// recordUsage preserves, for cost reports, what a change from old to next removes from the state.
// It must run before the replicas are planned again. next is nil for a deletion.
func recordUsage(tx *state.Tx, old, next *gallery.ImageVersion) {
	if old == nil || len(old.Imports) > 0 || !apply.Knows(tx.View, feature.UsageRecords) {
		return
	}
	var remaining []gallery.TargetRegion
	if next != nil {
		remaining = next.Publishing.BilledSets()
	}
	if slices.Equal(old.Publishing.BilledSets(), remaining) && len(remaining) > 0 {
		return
	}
	record := *tx.UsageOf(old, tx.Now())
	writes := slices.DeleteFunc(record.Writes, func(w gallery.ReplicaWrite) bool { return w.Replica.In(remaining) })
	for record.Index = tx.Index(); record.Part == 0 || len(writes) > 0; record.Part++ {
		part := record
		n := min(len(writes), writesPerRecord)
		part.Writes = append([]gallery.ReplicaWrite(nil), writes[:n]...)
		writes = writes[n:]
		record.Sets = nil
		state.Put(tx, &part)
		for range 2 { // delete two for each new record, so that a backlog shrinks
			if oldest := tx.OldestUsageRecord(); tx.Now().Sub(oldest.Until) > gallery.UsageHistory && !apply.ExpiryHeld(tx.View) {
				state.Delete(tx, oldest)
			}
		}
	}
}

func pricesPut(e *apply.Entry, c *command.PricesPut) (*apply.None, error) {
	state.Put(e.Tx, &c.Prices)
	return nil, nil
}
