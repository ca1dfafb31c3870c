package upload

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/nodetest"
)

// reports records the reported commands.
type reports []command.Command

func (r *reports) Report(_ context.Context, c command.Command) (command.Result, error) {
	*r = append(*r, c)
	return command.Result{}, nil
}

// An upload does not expire while its client is still sending. An unused one does.
func TestUploadsInUseDoNotExpire(t *testing.T) {
	const self, used, left = gallery.NodeID("n"), gallery.UploadID("used"), gallery.UploadID("left")
	s, now := state.New(), time.Unix(1e9, 0)
	tx := s.Begin(1, 1, now)
	for _, id := range []gallery.UploadID{used, left} {
		state.Put(tx, &gallery.Upload{ID: id, State: gallery.UploadOpen, Created: now, Expires: now.Add(life), Claim: gallery.Claim{Epoch: 5, Node: self}})
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	var told reports
	u := New(Options{Self: self, State: nodetest.State(s.View), Reports: &told, Clock: nodetest.Clock(func() time.Time { return now }), Log: slog.New(slog.DiscardHandler)})
	if _, err := u.await(t.Context(), used, now); err != nil {
		t.Fatal(err)
	}
	u.prolong(t.Context())
	if len(told) != 0 {
		t.Errorf("a new upload: %+v", told)
	}
	now = now.Add(renewAfter + time.Minute)
	u.prolong(t.Context())
	if len(told) != 1 || *told[0].(*command.UploadRenew) != (command.UploadRenew{ID: used, Epoch: 5, Lease: lease, Life: life}) {
		t.Errorf("after a day: %+v", told)
	}
}
