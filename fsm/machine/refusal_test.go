package machine

import (
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Rows that a handler wrote before it failed must be rolled back.
func TestFailedHandlerIsRolledBack(t *testing.T) {
	right := handlers[command.KindRegionPut]
	t.Cleanup(func() { handlers[command.KindRegionPut] = right })
	handlers[command.KindRegionPut] = apply.Handle(func(e *apply.Entry, _ *command.RegionPut) (*gallery.Region, error) {
		state.Put(e.Tx, &gallery.Region{Name: "half"})
		return nil, &gallery.Error{Kind: gallery.ErrConflict}
	})
	m := New()
	b, err := command.Encode(command.Header{Time: time.Unix(1, 0)}, &command.RegionPut{Region: gallery.Region{Name: "half"}})
	if err != nil {
		t.Fatal(err)
	}
	if r, ok := m.Apply(1, 1, b).(command.Result); !ok || r.Err == nil || r.Err.Kind != gallery.ErrConflict {
		t.Fatalf("got %+v, want the refusal", r)
	}
	if row := m.View().Region("half"); row != nil {
		t.Errorf("the state has %+v", row)
	}
}
