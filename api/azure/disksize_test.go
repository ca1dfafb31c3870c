package azure_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"loggia/api/azure"
	"loggia/api/azure/fault"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

// upload completes an upload of the given size in north.
func (w *workflow) upload(size int64) gallery.UploadID {
	v, id := w.Machine.View(), gallery.UploadID(uuid.NewString())
	granted := w.Apply(&command.UploadOpen{ID: id, Domain: gallery.DomainOf(memservice.Tenant), Region: "north", Store: v.ReplicasOfRegion("north")[0].Store,
		Node: v.Nodes("north")[0].ID, Content: gallery.ContentDisk, Size: size, Lease: time.Minute, Life: time.Hour}).(*command.UploadGranted)
	root := v.Disks()[0].Root
	w.Apply(&command.UploadComplete{ID: id, Epoch: granted.Upload.Claim.Epoch, RepositoryEpoch: granted.RepositoryEpoch,
		Disk: gallery.DiskID(id), Root: root, Table: root})
	return id
}

// importing returns the only row that waits for an import.
func (w *workflow) importing() *gallery.Snapshot {
	w.t.Helper()
	rows := w.Machine.View().SnapshotsImporting("north")
	if len(rows) != 1 {
		w.t.Fatalf("%d imports, want 1", len(rows))
	}
	return rows[0]
}

// finishImport does what a node's importer does.
func (w *workflow) finishImport(size int64) {
	w.t.Helper()
	row := w.importing()
	w.Apply(&command.SnapshotComplete{Ref: row.Ref, Import: row.Import.ID, Upload: w.upload(size)})
}

func (w *workflow) expectOperation(of azure.Result, status gallery.OperationStatus) {
	w.t.Helper()
	if got := w.Machine.View().Operation(of.Operation).Status; got != status {
		w.t.Errorf("the operation is %s, want %s", got, status)
	}
}

func sizeGB(n int) string { return fmt.Sprintf(`{"properties":{"diskSizeGB":%d}}`, n) }

func TestDisksAndSnapshotsGrow(t *testing.T) {
	for _, id := range []string{computeInGroup + "/disks/d", computeInGroup + "/snapshots/s"} {
		w := newWorkflow(t, command.CurrentVersion)
		body := copyOfBase(`"diskSizeGB":30,`)
		created := w.do("PUT", id, body)
		w.contains(created, `"diskSizeGB":30`, "Creating")
		ref, running := w.importing().Ref, w.importing().Import.ID
		if w.do("PUT", id, body); w.importing().Import.ID != running {
			t.Error("a repeated request restarted the import")
		}
		w.refused(fault.Conflict, "PUT", w.versions+"1.0.0", strings.Replace(fromBase, baseSnapshot, id, 1))
		w.do("DELETE", baseSnapshot, "")
		w.expectOperation(created, gallery.OperationInProgress)
		w.finishImport(30 << 30)
		w.expectOperation(created, gallery.OperationSucceeded)
		w.contains(w.do("PUT", id, body), `"diskSizeBytes":32212254720`, "Succeeded")
		if w.Machine.View().Disk(w.disk) != nil {
			t.Error("the replaced disk is still stored")
		}
		w.refused(fault.InvalidParameter, "PATCH", id, sizeGB(29))

		w.Apply(&command.SnapshotGrant{Ref: ref, Access: gallery.AccessID(uuid.NewString()), Life: time.Hour})
		w.refused(fault.OperationNotAllowed, "PATCH", id, sizeGB(40))
		w.do("POST", id+"/endGetAccess", "")

		// A failed resize can be repeated or undone.
		w.do("PATCH", id, sizeGB(40))
		row := w.importing()
		w.Apply(&command.SnapshotFail{Ref: row.Ref, Import: row.Import.ID, Reason: gallery.ReasonStoreFull})
		w.contains(w.do("GET", id, ""), "Failed")
		if w.do("PATCH", id, sizeGB(40)); w.importing().Import.ID == row.Import.ID {
			t.Error("the retry has the id of the failed import")
		}
		w.contains(w.do("PATCH", id, sizeGB(30)), `"diskSizeGB":30`, "Succeeded")

		w.Must(w.Usage.PutQuota(w.Operator, gallery.Quota{Key: gallery.QuotaKey{Name: "DiskSize", Region: "north"}, Limit: 35 << 30}))
		_, err := w.ARM.Do(w.Operator, newCall("PATCH", id, sizeGB(40)))
		w.contains(fmt.Sprint(err), "DiskSize")
	}
}

func TestImportedDiskGrowsAfterwards(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	const id = computeInGroup + "/disks/d"
	created := w.do("PUT", id,
		`{"location":"north","properties":{"diskSizeGB":2,"creationData":{"createOption":"Import","sourceUri":"https://example.org/a"}}}`)
	w.finishImport(1 << 20)
	w.expectOperation(created, gallery.OperationInProgress)
	w.finishImport(2 << 30)
	w.expectOperation(created, gallery.OperationSucceeded)
	w.contains(w.do("GET", id, ""), `"diskSizeBytes":2147483648`)
}

func TestGrowingNeedsClusterVersion11(t *testing.T) {
	w := newWorkflow(t, 10)
	w.contains(w.do("PUT", computeInGroup+"/disks/equal", copyOfBase(`"diskSizeGB":1,`)), "Succeeded")
	if _, err := w.ARM.Do(w.Operator, newCall("PUT", computeInGroup+"/disks/larger", copyOfBase(`"diskSizeGB":2,`))); err == nil {
		t.Error("cluster version 10 accepted a pending disk")
	}
}

func TestCopiesAreDifferentSources(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	const twin, image = computeInGroup + "/snapshots/twin", computeInGroup + "/images/pair"
	w.do("PUT", twin, copyOfBase(""))

	const version = `{"location":"north","properties":{"storageProfile":{"osDiskImage":{"source":{"id":"` + baseSnapshot + `"}},
		"dataDiskImages":[{"lun":0,"source":{"id":%q}}]}}}`
	w.refused(fault.InvalidParameter, "PUT", w.versions+"1.0.0", fmt.Sprintf(version, strings.ToUpper(baseSnapshot)))
	for range 2 {
		w.contains(w.do("PUT", w.versions+"1.0.0", fmt.Sprintf(version, twin)), `"lun":0`)
	}
	row := w.Machine.View().VersionsImporting("north")[0]
	w.Apply(&command.VersionImported{Ref: row.Ref, Import: row.Imports[0].ID, Upload: w.upload(1 << 20)})
	w.contains(w.do("PUT", w.versions+"1.0.0", fmt.Sprintf(version, twin)), `"lun":0`, "Succeeded")

	const pair = `{"location":"north","properties":{"storageProfile":{"osDisk":{"osType":"Linux","snapshot":{"id":"` + baseSnapshot + `"}},
		"dataDisks":[{"lun":5,"diskSizeGB":3,"snapshot":{"id":"` + twin + `"}},{"lun":2,"snapshot":{"id":"` + twin + `"}}]}}}`
	for _, size := range []int64{1 << 20, 3 << 30} {
		w.contains(w.do("PUT", image, pair), "Creating")
		w.finishImport(size)
	}
	w.contains(w.do("PUT", image, pair), "Succeeded")
	w.contains(w.do("PUT", w.versions+"2.0.0", `{"location":"north","properties":{"storageProfile":{"source":{"id":"`+image+`"}}}}`),
		`"lun":2,"sizeInGB":1`, `"lun":5,"sizeInGB":3`, "Succeeded")
}
