package azure_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"loggia/api/azure"
	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

const (
	computeInGroup = groupID + "/providers/Microsoft.Compute"
	baseSnapshot   = computeInGroup + "/snapshots/base"
	fromBase       = `{"location":"north","properties":{"storageProfile":{"osDiskImage":{"source":{"id":"` + baseSnapshot + `"}}}}}`
)

// workflow is a cluster with the definition g/i and the snapshot base.
type workflow struct {
	*memservice.Cluster
	t        *testing.T
	versions string // id of the collection
	disk     gallery.DiskID
}

func newWorkflow(t *testing.T, clusterVersion uint32) *workflow {
	w := &workflow{Cluster: memservice.NewAt(t, clusterVersion), t: t}
	image := w.AddImage()
	w.versions = image.Scope() + "/versions/"
	w.uploadBase()
	return w
}

func (w *workflow) uploadBase() {
	w.disk = w.UploadDisk("north")
	ref := gallery.SnapshotRef{GroupRef: gallery.GroupRef{Subscription: memservice.Subscription, Group: "default"}, Name: "base"}
	w.Must(w.Snapshots.UpdateSnapshot(w.Operator, ref, resource.Write{}, func(s *gallery.Snapshot) error {
		s.Disk = w.disk
		return nil
	}))
}

func (w *workflow) replicateBase(region gallery.RegionName, slot int) {
	key, v := gallery.ReplicaKey{Disk: w.disk, Region: region, Slot: slot}, w.Machine.View()
	granted := w.Apply(&command.ReplicaClaim{Replica: key, Node: v.Nodes(region)[0].ID, Lease: time.Minute}).(*command.ReplicaGranted)
	w.Apply(&command.ReplicaComplete{Replica: key, Epoch: granted.Replica.Claim.Epoch, RepositoryEpoch: granted.RepositoryEpoch,
		Root: v.Disk(w.disk).Root, Table: v.Disk(w.disk).Table})
}

func (w *workflow) do(method, id, body string) azure.Result {
	w.t.Helper()
	result, err := w.ARM.Do(w.Operator, newCall(method, id, body))
	w.Must(nil, err)
	return result
}

func (w *workflow) refused(code fault.Code, method, id, body string) error {
	w.t.Helper()
	_, err := w.ARM.Do(w.Operator, newCall(method, id, body))
	if !errors.Is(err, &fault.Fault{Code: code}) {
		w.t.Errorf("%s %s: got %v, want %s", method, id, err, code)
	}
	return err
}

// contains checks the JSON of a value.
func (w *workflow) contains(value any, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if got := template.Encode(value); !strings.Contains(got, part) {
			w.t.Errorf("missing %s in %.3000s", part, got)
		}
	}
}

func TestVersionsKeepLeadingZeros(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	for _, name := range []string{"2022.010.00", "2022.06.08", "2022.7.1"} {
		w.do("PUT", w.versions+name, fromBase)
	}
	var names []any
	for _, v := range w.do("GET", w.versions, "").Body["value"].([]any) {
		names = append(names, template.Get(v, "name"))
	}
	w.contains(names, `["2022.06.08","2022.7.1","2022.010.00"]`)
	w.contains(w.refused(fault.Conflict, "PUT", w.versions+"2022.6.8", fromBase), "2022.06.08")
	w.refused(fault.ResourceNotFound, "GET", w.versions+"2022.6.8", "")
	w.do("DELETE", w.versions+"2022.6.8", "")
	w.do("GET", w.versions+"2022.06.08", "")

	old := newWorkflow(t, 9)
	if _, err := old.ARM.Do(old.Operator, newCall("PUT", old.versions+"2022.06.08", fromBase)); err == nil {
		t.Error("cluster version 9 accepted leading zeros")
	}
}

func TestOnlyRemovingARegionIsGuarded(t *testing.T) {
	targets := func(north int, more string) string {
		return fmt.Sprintf(`{"properties":{"publishingProfile":{"targetRegions":[{"name":"north","regionalReplicaCount":%d}%s]}}}`, north, more)
	}
	for _, version := range []uint32{9, command.CurrentVersion} {
		w := newWorkflow(t, version)
		id, south := w.versions+"1.0.0", `,{"name":"south"}`
		w.do("PUT", id, fromBase)
		w.do("PATCH", id, targets(2, south))
		w.replicateBase("north", 2)
		w.replicateBase("south", 1)
		w.refused(fault.OperationNotAllowed, "PATCH", id, targets(2, ""))
		if version == 9 {
			w.refused(fault.OperationNotAllowed, "PATCH", id, targets(1, south))
		} else {
			w.do("PATCH", id, targets(1, south))
		}
	}
}

func TestBodiesThatTerraformSends(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	w.contains(w.do("PUT", computeInGroup+"/snapshots/copy",
		`{"location":"north","properties":{"creationData":{"createOption":"Copy","sourceUri":"`+baseSnapshot+`"}}}`), `"diskSizeBytes":1048576`)

	app := computeInGroup + "/galleries/g/applications/a"
	w.do("PUT", app, `{"location":"north","properties":{"supportedOSType":"Linux"}}`)
	const body = `{"location":"north","properties":{"publishingProfile":{"source":{"mediaLink":%q},"manageActions":{"install":"i","remove":"r"}}}}`
	w.do("PUT", app+"/versions/1.0.0", fmt.Sprintf(body, "https://example.org/a"))
	w.contains(w.do("PATCH", app+"/versions/1.0.0", fmt.Sprintf(body, "")), "https://example.org/a")
	w.refused(fault.PropertyChangeNotAllowed, "PATCH", app+"/versions/1.0.0", fmt.Sprintf(body, "https://example.org/b"))
}

func TestReplacedSourceGivesAWarning(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	details := func() any {
		operation := w.do("PUT", w.versions+"1.0.0", fromBase).Operation
		return w.do("GET", memservice.Subscription.Scope()+"/providers/Microsoft.Compute/locations/north/capsOperations/"+
			string(operation), "").Body["details"]
	}
	created, repeated := details(), details()
	w.do("DELETE", baseSnapshot, "")
	w.contains([]any{created, repeated, details()}, "[null,null,null]")
	w.uploadBase()
	w.contains(details(), "keeps its original disks")
	w.contains(w.Machine.View().RecentEvents(), "keeps its original disks")
}
