package azure_test

import (
	"fmt"
	"strings"
	"testing"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

func TestManagedDisksAndImages(t *testing.T) {
	c := memservice.New(t)
	c.AddImage()
	const compute = groupID + "/providers/Microsoft.Compute/"
	for _, name := range []gallery.SnapshotName{"x", "data"} {
		ref := gallery.SnapshotRef{GroupRef: gallery.GroupRef{Subscription: memservice.Subscription, Group: "default"}, Name: name}
		disk := c.UploadDisk("north")
		c.Must(c.Snapshots.UpdateSnapshot(c.Operator, ref, resource.Write{}, func(s *gallery.Snapshot) error { s.Disk = disk; return nil }))
	}
	caller := c.Operator
	expect := func(want, method, path, properties string) {
		t.Helper()
		body := `{"location":"north","properties":{` + strings.ReplaceAll(properties, "~", compute) + `}}`
		result, err := c.ARM.Do(caller, newCall(method, compute+path, body))
		if got := fmt.Sprint(result.Status, result.Body, err); !strings.Contains(got, want) {
			t.Errorf("%s %s: want %q in %s", method, path, want, got)
		}
	}
	const (
		copied = `"creationData":{"createOption":"Copy","sourceResourceId":"~snapshots/x"}`
		upload = `"creationData":{"createOption":"Upload","uploadSizeBytes":4294967808}`
		image  = `"storageProfile":{"osDisk":{"osType":"Linux","managedDisk":{"id":"~disks/x"}},` +
			`"dataDisks":[{"lun":3,"snapshot":{"id":"~snapshots/data"}}]}`
		fromImage = `"creationData":{"createOption":"FromImage","galleryImageReference":{"id":"~galleries/g/images/i","lun":%d}}`
	)
	for range 2 { // a template that is deployed again repeats its requests
		expect("Succeeded", "PUT", "disks/x", copied)
		expect("ReadyToUpload", "PUT", "disks/up", upload)
		expect("Succeeded", "PUT", "images/x", image)
	}
	expect("networkAccessPolicy:AllowAll", "GET", "disks/x", "") // Terraform's provider crashes without it
	expect("source is required", "PUT", "disks/odd", `"creationData":{"createOption":"Copy"}`)
	expect("cannot shrink", "PATCH", "disks/up", `"diskSizeGB":2`)
	expect("cannot be added or removed", "PUT", "images/x", strings.Replace(image, ":3", ":4", 1))
	expect("multiple of 512", "PUT", "disks/odd", strings.Replace(upload, "808", "809", 1))
	expect("needs the create option", "PUT", "disks/odd", strings.Replace(upload, `"Upload"`, `"Empty"`, 1))
	expect("has no disks", "PUT", "images/early", strings.Replace(image, "disks/x", "disks/up", 1))
	expect("no latest version", "PUT", "disks/lun", fmt.Sprintf(fromImage, 3))
	for path, want := range map[string]int{compute + "snapshots": 2, compute + "images": 1, groupID + "/resources": 7} {
		result, err := c.ARM.Do(c.Operator, newCall("GET", path, ""))
		if rows, _ := result.Body["value"].([]any); len(rows) != want {
			t.Errorf("%s lists %d resources, want %d (%v)", path, len(rows), want, err)
		}
	}

	caller = c.As("", "Compute Gallery Artifacts Publisher", "") // may write disks, but not read snapshots
	expect("linked scope", "PUT", "disks/denied", copied)
	caller = c.Operator
	c.Must(c.Usage.PutQuota(caller, gallery.Quota{Key: gallery.QuotaKey{Name: "disks"}, Limit: 2}))
	expect("at most 2 disks", "PUT", "disks/third", copied)
	expect("Succeeded", "PUT", "disks/x", copied)
	c.Must(c.Usage.PutQuota(caller, gallery.Quota{Key: gallery.QuotaKey{Name: "disks", Subscription: memservice.Subscription}, Limit: 9}))
	c.Must(c.Usage.PutQuota(caller, gallery.Quota{Key: gallery.QuotaKey{Name: "DiskSize", Region: "north"}, Limit: 1 << 30}))
	expect("DiskSize", "PUT", "disks/third", upload)
	c.Must(c.Usage.PutQuota(caller, gallery.Quota{Key: gallery.QuotaKey{Name: "Galleries"}, Limit: 1}))
	expect("at most 1 galleries", "PUT", "galleries/second", "")

	for _, path := range []string{"snapshots/x", "snapshots/data", "disks/x"} {
		expect("202 ", "DELETE", path, "")
	}
	expect("lun:3", "PUT", "galleries/g/images/i/versions/1.0.0", `"storageProfile":{"source":{"id":"~images/x"}}`)
	expect("no disk at LUN 0", "PUT", "disks/lun", fmt.Sprintf(fromImage, 0))
	expect("Succeeded", "PUT", "disks/lun", fmt.Sprintf(fromImage, 3))
	if n := len(c.Machine.View().ReplicasOfRegion("north")); n != 2 {
		t.Errorf("%d replicas: the data was copied or lost", n)
	}
	c.Must(c.ARM.Do(caller, newCall("DELETE", groupID, "")))
	if n := len(c.Machine.View().Disks()); n != 0 {
		t.Errorf("%d disks outlive the resource group", n)
	}
}

func TestCopiesKeepTheGeneration(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	const copyOf = `{"location":"north","properties":{%s"creationData":{"createOption":"Copy","sourceResourceId":%q}}}`
	disk, snapshot := computeInGroup+"/disks/d", computeInGroup+"/snapshots/s"
	w.do("PUT", disk, fmt.Sprintf(copyOf, `"hyperVGeneration":"V2",`, baseSnapshot))
	for range 2 {
		w.contains(w.do("PUT", snapshot, fmt.Sprintf(copyOf, "", disk)), `"hyperVGeneration":"V2"`)
	}
	w.contains(w.do("PUT", computeInGroup+"/images/i", `{"location":"north","properties":{"storageProfile":`+
		`{"osDisk":{"osType":"Linux","snapshot":{"id":"`+snapshot+`"}}}}}`), `"hyperVGeneration":"V2"`)
}
