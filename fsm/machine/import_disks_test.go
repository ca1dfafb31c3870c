package machine_test

import (
	"strings"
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

func TestDiscardFailedImport(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	v := version(1, "", "a", "a")
	sum := "sha256:" + strings.Repeat("0", 64)
	put := func(n int) command.Command {
		source := gallery.Import{ID: importID(n), URI: "https://images.example/disk", Options: gallery.ImportOptions{Checksum: sum}}
		v.Disks, v.Imports = nil, []gallery.DiskImport{{LUN: gallery.LUNOS, Import: source}}
		return &command.VersionPut{Version: v}
	}
	discard := &command.VersionDelete{Ref: v.Ref, FailedImport: true}
	lock := gallery.Lock{Scope: r.m.View().Image(debian).Scope(), Name: "l", Level: gallery.LockReadOnly}

	r.do(put(1))
	r.refuse(gallery.ErrConflict, discard) // it is running
	r.do(&command.VersionImportFailed{Ref: v.Ref, Import: importID(1), Reason: gallery.ReasonSourceInvalid})
	r.do(&command.LockPut{Lock: lock})
	r.refuse(gallery.ErrLocked, discard)
	lock.Level = gallery.LockCanNotDelete
	r.do(&command.LockPut{Lock: lock})
	r.do(discard)
	if row := r.m.View().Version(v.Ref); row != nil {
		t.Fatalf("after the discard: %+v", row)
	}

	r.do(put(2))
	r.uploadOf(1, 1, gallery.ContentDisk, gallery.DomainOf(tenant))
	r.do(&command.VersionImported{Ref: v.Ref, Import: importID(2), Upload: upload(1)})
	r.refuse(gallery.ErrConflict, discard) // it has a disk
	v.Imports = nil
	r.do(&command.VersionPut{Version: v})
	if got := r.m.View().Version(v.Ref).ImportedFile; got.Checksum != sum {
		t.Errorf("after an update, the version is imported from %+v", got)
	}
}

func TestOneWriteReplacesAFailedImport(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	v := version(1, "", "a", "a")
	source := gallery.Import{ID: importID(1), URI: "https://images.example/disk"}
	v.Disks, v.Imports = nil, []gallery.DiskImport{{LUN: gallery.LUNOS, Import: source}}
	r.do(&command.VersionPut{Version: v})
	etag := r.m.View().Version(v.Ref).ETag
	r.uploadOf(1, 1, gallery.ContentDisk, gallery.DomainOf(tenant))
	v.Imports, v.Disks = nil, []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: r.m.View().Upload(upload(1)).Disk}}
	replace := &command.VersionPut{Version: v, Replaces: etag}

	r.refuse(gallery.ErrConflict, replace) // it is running
	r.do(&command.VersionImportFailed{Ref: v.Ref, Import: importID(1), Reason: gallery.ReasonSourceInvalid})
	r.refuse(gallery.ErrPrecondition, &command.VersionPut{Version: v, Replaces: etag + 1})
	quota := gallery.Quota{Key: gallery.QuotaKey{Name: gallery.QuotaDiskSize}, Limit: 1}
	r.do(&command.QuotaPut{Quota: quota})
	r.refuse(gallery.ErrQuota, replace)
	if row := r.m.View().Version(v.Ref); row == nil || !row.ImportFailed() {
		t.Fatalf("after a refusal: %+v", row)
	}
	r.do(&command.QuotaRemove{Key: quota.Key})
	r.do(replace)
	if row := r.m.View().Version(v.Ref); len(row.Imports) > 0 || len(row.Disks) != 1 {
		t.Errorf("after the replacement: %+v", row)
	}
}
