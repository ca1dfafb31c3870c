package machine

import (
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// clockTolerance is how far the state's time may be ahead of a confirmed time without being moved back.
const clockTolerance = 30 * time.Second

// expiryHeld reports whether apply must not delete anything by age or policy.
func expiryHeld(view *state.View) bool {
	return knows(view, feature.ExpiryHold) && view.ExpiryHold() != nil
}

func expiryHold(e *entry, c *command.ExpiryHold) (*none, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		if row.ExpiryHold == nil {
			row.ExpiryHold = &gallery.ExpiryHold{Reason: c.Reason, Detail: c.Detail, Since: e.Now()}
		}
		return nil
	})
}

func expiryResume(e *entry, c *command.ExpiryResume) (*none, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		row.ExpiryHold = nil
		switch ahead := e.Now().Sub(c.Time); {
		case ahead < 0:
			e.SetTime(c.Time)
		case ahead > clockTolerance:
			e.SetTime(c.Time)
			rewind{Tx: e.Tx, by: ahead}.all()
			if row.Recovered.After(e.Now()) {
				row.Recovered = e.Now()
			}
		}
		return nil
	})
}

func repositoryDoubt(e *entry, c *command.RepositoryDoubt) (*none, error) {
	if e.Store(c.Repository.Store) == nil {
		return nil, notFound("store", c.Repository.Store)
	}
	row := *e.Repository(c.Repository)
	row.Unsure, row.Epoch = true, e.Index()
	state.Put(e.Tx, &row)
	return nil, nil
}
