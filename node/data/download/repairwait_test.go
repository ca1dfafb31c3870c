package download

import (
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/nodetest"
	"loggia/transfer/repository"
)

// The index lacks all of a disk's data until the repository's row changes after a second.
func TestReadWaitsForARepairFromTheSameStore(t *testing.T) {
	repaired := func(row *gallery.Repository, intact []gallery.Segment) { row.Segments = intact }
	for name, c := range map[string]struct {
		collecting bool
		change     func(row *gallery.Repository, intact []gallery.Segment)
		succeeds   bool
		waits      time.Duration
	}{
		"the repair succeeds":    {true, repaired, true, time.Second},
		"the repair fails":       {true, func(row *gallery.Repository, _ []gallery.Segment) { row.Repair = &gallery.Repair{} }, false, time.Second},
		"the repair is slow":     {true, func(*gallery.Repository, []gallery.Segment) {}, false, indexTimeout},
		"there are no old packs": {false, repaired, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				z := newZones(t, 0)
				v, s := z.reader.o.State.View(), state.New()
				replica := v.ReplicasOfDisk(z.other.ID)[0]
				row := *v.Repository(replica.Repository())
				commit := func(row gallery.Repository) {
					tx := s.Begin(s.View().Index()+1, 1, time.Now())
					state.Put(tx, replica)
					state.Put(tx, v.Store(replica.Store))
					state.Put(tx, &row)
					if err := tx.Commit(); err != nil {
						t.Error(err)
					}
				}
				intact := row.Segments
				row.Segments = nil
				if c.collecting {
					row.Condemned = &gallery.Condemnation{}
				}
				commit(row)
				z.reader.o.State = nodetest.State(s.View)
				defer time.AfterFunc(time.Second, func() { c.change(&row, intact); commit(row) }).Stop()

				began := time.Now()
				err := z.read(t.Context(), z.other, "")
				if (err == nil) != c.succeeds || (err != nil && !repository.Unreadable(err)) || time.Since(began).Truncate(time.Second) != c.waits {
					t.Errorf("got %v after %v", err, time.Since(began))
				}
			})
		})
	}
}
