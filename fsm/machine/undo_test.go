package machine_test

import (
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
)

func TestUndoRecordsItsIndex(t *testing.T) {
	r := channelHarness(t, 2)
	undo := &command.VersionRevoke{Ref: versionRef(2), Undo: true}
	want := func(step string, index uint64) {
		t.Helper()
		if got := r.m.View().RevocationUndone(versionRef(2)); got != index {
			t.Errorf("after %s: undone at %d, want %d", step, got, index)
		}
	}
	r.do(undo)
	undone := r.m.View().Index()
	want("an undo without a revocation", undone)
	r.do(&command.ReportDecide{Version: versionRef(2), PublicID: "/x", Quarantine: &gallery.Violation{Category: "Other", Details: "d"}})
	r.do(&command.ReportDecide{Version: versionRef(2), PublicID: "/x"})
	want("a quarantine", undone)
	r.do(revoke(2))
	want("a revocation", 0)
	r.do(undo)
	want("its undo", r.m.View().Index())
	r.do(&command.VersionDelete{Ref: versionRef(2)})
	if rows := r.m.View().Moderations(); len(rows) > 0 {
		t.Errorf("the deletion left %+v", rows[0])
	}
}
