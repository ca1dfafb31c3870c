package download

import (
	"errors"
	"testing"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/auth/access"
	"loggia/node/nodetest"
)

func TestRevocationStopsARunningSASDownload(t *testing.T) {
	expiry := time.Unix(1000, 0)
	before, after := expiry.Add(-time.Second), expiry.Add(time.Second)
	opened := &gallery.Snapshot{Access: []gallery.Access{{ID: "url", Expires: expiry}}}
	regranted := &gallery.Snapshot{Access: []gallery.Access{{ID: "other", Expires: expiry.Add(time.Hour)}}}
	orphaned := &gallery.Snapshot{Access: []gallery.Access{{ID: "url", Expires: expiry, Creator: &gallery.Creator{Token: "deleted"}}}}
	for name, c := range map[string]struct {
		current *gallery.Snapshot
		now     time.Time
		stops   bool
	}{
		"valid":                         {opened, before, false},
		"expired":                       {opened, after, false},
		"expired, and a new URL":        {regranted, after, false},
		"revoked":                       {&gallery.Snapshot{}, before, true},
		"revoked, and a new URL":        {regranted, before, true},
		"revoked after its expiry":      {&gallery.Snapshot{}, after, true},
		"its creator's token has ended": {orphaned, before, true},
		"the snapshot does not exist":   {nil, before, true},
	} {
		s := state.New()
		tx := s.Begin(1, 1, c.now)
		if c.current != nil {
			state.Put(tx, c.current)
		}
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		clock := nodetest.Clock(func() time.Time { return c.now })
		rights := access.Rights{Access: access.New(access.Options{State: func() access.View { return s.View() }, Clock: clock})}
		l := SASDisks{Files: NewFiles(New(Options{State: nodetest.State(s.View), Rights: rights})), Clock: clock}
		started := opened
		if c.current == orphaned {
			started = orphaned
		}
		err := l.checkRevoked(started, "url")
		if errors.Is(err, gallery.ErrNotFound) != c.stops {
			t.Errorf("%s: error %v, want the download stopped: %t", name, err, c.stops)
		}
	}
}
