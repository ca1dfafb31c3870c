package machine_test

import (
	"errors"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
)

func TestExportStaysWithheldAfterItsVersionIsDeleted(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	r.changeGallery(func(g *gallery.Gallery) { g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true} })
	d := r.publish(1, 1)
	first, second, export := version(1, d, "a", "a"), version(2, d, "a", "a"), snapshot("export", d)
	export.Ref.Group = gallery.DefaultGroup
	export.Wire = []byte(`{"properties":{"creationData":{"galleryImageReference":{"id":"/x/Microsoft.Compute/galleries/g"}}}}`)
	for i, step := range []struct {
		do       command.Command
		withheld bool
	}{
		{&command.VersionPut{Version: first}, false},
		{&command.SnapshotPut{Snapshot: export}, false},
		{revoke(1), true},
		{&command.VersionDelete{Ref: first.Ref}, true},
		{&command.VersionPut{Version: first, Restore: true}, true},
		{&command.VersionRevoke{Ref: first.Ref, Undo: true}, false},
		{&command.VersionDelete{Ref: first.Ref}, false},
		{&command.VersionPut{Version: first, Restore: true}, false},
		{revoke(1), true},
		{&command.VersionDelete{Ref: first.Ref}, true},
		{&command.VersionPurge{Ref: first.Ref}, true},
		{&command.VersionPut{Version: second}, false},
		{revoke(2), true},
		{&command.VersionDelete{Ref: second.Ref, Purge: true}, true},
	} {
		r.do(step.do)
		if err := r.m.View().ExportWithheld(&export); errors.Is(err, gallery.ErrRevoked) != step.withheld {
			t.Fatalf("step %d, %s: %v", i, step.do.Kind(), err)
		}
	}
	if source := snapshot("source", d); r.m.View().ExportWithheld(&source) != nil {
		t.Error("a snapshot that is no export is withheld")
	}
}
