package importer

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/diskformat"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
)

// sizedSnapshot creates a snapshot with a requested size from a disk or an import.
func (r *rig) sizedSnapshot(disk gallery.DiskID, from *gallery.Import, gib int64) {
	r.Do(&command.SnapshotPut{Snapshot: gallery.Snapshot{Ref: ref, Tenant: controllertest.Tenant, Location: here,
		Disk: disk, Import: from, Pending: []gallery.PendingDisk{{LUN: gallery.LUNOS, GiB: gib}}}})
}

func TestImportedDiskGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.fetch = func(*gallery.Import) (File, error) { return of(content(1 << 20)) }
		r.stored = func(gallery.DiskID) (File, error) { return of(content(1 << 20)) }
		r.sizedSnapshot("", &gallery.Import{ID: imp1, URI: "https://a.test/x", Options: gallery.ImportOptions{AsIs: true}}, 1024)
		defer r.start()()
		within(time.Minute)
		if s := r.View().Snapshot(ref); s.State != gallery.SnapshotSucceeded || s.Size != 1024<<30 {
			t.Errorf("reports %s, snapshot %+v", r.reports(), s)
		}
	})
}

func TestGrowingWaitsForReplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.stored = func(gallery.DiskID) (File, error) { return nil, &gallery.Error{Kind: gallery.ErrNotFound} }
		r.AddDisk(1)
		r.sizedSnapshot(controllertest.Disk(1), nil, 1024)
		defer r.start()()
		if within(2 * retryTimeout); r.reports() != "[]" {
			t.Errorf("reported %s while the disk is being replicated", r.reports())
		}
	})
}

type closable struct{ diskformat.Source }

func (closable) Close() error { return nil }

func TestContentLargerThanTheRequestedSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.fetch = func(*gallery.Import) (File, error) { return closable{diskformat.Assemble(2 << 30)}, nil }
		r.sizedSnapshot("", &gallery.Import{ID: imp1, URI: "https://a.test/x", Options: gallery.ImportOptions{AsIs: true}}, 1)
		defer r.start()()
		within(time.Minute)
		if i := r.View().Snapshot(ref).Import; i == nil || !i.Failed() || !strings.Contains(i.Message, "diskSizeGB") {
			t.Errorf("reports %s, import %+v", r.reports(), i)
		}
	})
}
