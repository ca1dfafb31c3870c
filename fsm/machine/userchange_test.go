package machine_test

import (
	"bytes"
	"testing"

	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
)

func TestLastUserChange(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("west")
	changed := r.do(&command.ExpiryHold{Reason: gallery.HoldOperator, Detail: "audit"}).Index
	r.publish(1, 1)
	r.do(&command.NodeReportHealth{ID: node(1)})
	r.do(&command.ExpireUploads{})
	r.refuse(gallery.ErrNotFound, &command.NodeRemove{ID: node(9)})
	if got := r.m.LastUserChange(); got != changed {
		t.Errorf("after reports, a leader task and a refused command: index %d, want %d", got, changed)
	}

	restored := machine.New()
	if err := restored.Restore(bytes.NewReader(r.snapshot())); err != nil || restored.LastUserChange() != r.index {
		t.Errorf("after a snapshot at %d: index %d, %v", r.index, restored.LastUserChange(), err)
	}
}
