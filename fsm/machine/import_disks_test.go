package machine_test

import (
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
)

func TestImportWithOptionsAndSeveralDisks(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	v := version(1, "", "a", "a")
	put := func(n int, o gallery.ImportOptions) command.Command {
		source := gallery.Import{ID: importID(n), URI: "https://images.example/vm.zip", Options: o}
		v.Disks, v.Imports = nil, []gallery.DiskImport{{LUN: gallery.LUNOS, Import: source}}
		return &command.VersionPut{Version: v}
	}
	member := gallery.ImportOptions{Member: "vm.ova"}
	r.do(put(1, gallery.ImportOptions{}))
	r.refuse(gallery.ErrConflict, put(2, member)) // a running import would ignore it
	r.do(&command.VersionImportFailed{Ref: v.Ref, Import: importID(1), Reason: gallery.ReasonSourceInvalid})
	r.do(put(2, member))
	if got := r.m.View().Version(v.Ref).Imports[0]; got.Failed() || got.Options != member {
		t.Fatalf("after the retry: %+v", got)
	}

	os := r.uploadOf(1, 1, gallery.ContentDisk, gallery.DomainOf(tenant))
	data := r.uploadOf(2, 1, gallery.ContentDisk, gallery.DomainOf(tenant))
	report := func(n int, uploads ...gallery.UploadID) command.Command {
		return &command.VersionImportedDisks{Ref: v.Ref, Import: importID(n), Uploads: uploads}
	}
	r.refuse(gallery.ErrStaleClaim, report(1, upload(1), upload(2)))
	r.refuse(gallery.ErrConflict, report(2, upload(1), upload(1)))
	r.refuse(gallery.ErrNotFound, report(2, upload(1), upload(3)))
	r.do(report(2, upload(1), upload(2)))
	row := r.m.View().Version(v.Ref)
	if len(row.Imports) != 0 || len(row.Disks) != 2 || row.Disks[0].Disk != os || row.Disks[1].Disk != data || row.Disks[1].LUN != 0 {
		t.Errorf("got %+v", row)
	}
}
