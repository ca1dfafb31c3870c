package azure_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"loggia/api/azure/fault"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

const (
	keysGroupID      = "/subscriptions/" + string(memservice.Subscription) + "/resourceGroups/keys"
	encryptionSetsID = keysGroupID + "/providers/Microsoft.Compute/diskEncryptionSets/"
)

func encryptedTarget(region, set string) string {
	return fmt.Sprintf(`{"name":%q,"encryption":{"osDiskImage":{"diskEncryptionSetId":%q}}}`, region, encryptionSetsID+set)
}

func TestEncryptionRules(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	expect := func(ctx context.Context, code fault.Code, method, id, body string) string {
		t.Helper()
		result, err := c.ARM.Do(ctx, newCall(method, id, body))
		if code == "" && err != nil || code != "" && !errors.Is(err, &fault.Fault{Code: code}) {
			t.Errorf("%s %s: got %v, want %q", method, id, err, code)
		}
		return fmt.Sprint(result.Body)
	}
	op, versions := c.Operator, image.Scope()+"/versions/"
	body := func(profile string, targets ...string) string {
		return `{"location":"north","properties":{"storageProfile":{"source":{"id":"` + versions + `0.0.1"}},
			"publishingProfile":{` + profile + `"targetRegions":[` + strings.Join(targets, ",") + `]}}}`
	}
	north, south := encryptedTarget("north", "a"), encryptedTarget("south", "b")
	expect(op, "", "PUT", keysGroupID, `{"location":"north"}`)
	expect(op, fault.InvalidParameter, "PUT", encryptionSetsID+"a", `{"location":"north","properties":{"activeKey":{"keyUrl":"k"}}}`)
	for _, name := range []string{"a", "b", "c"} {
		expect(op, "", "PUT", encryptionSetsID+name, `{"location":"north","properties":{"activeKey":{"keyUrl":"https://v.example/keys/k/1"}}}`)
	}

	// The previous release stored the member and left the disk in plaintext.
	number, _ := gallery.ParseVersion("0.0.1")
	disk := c.UploadDisk("north")
	c.Must(c.Galleries.UpdateVersion(op, gallery.VersionRef{ImageRef: image.Ref, Version: number}, resource.Write{},
		func(v *gallery.ImageVersion) error {
			v.Disks, v.Wire = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disk}}, []byte(body("", north))
			return nil
		}))
	expect(op, fault.PropertyChangeNotAllowed, "PUT", versions+"0.0.1", body("", north))
	for _, method := range []string{"GET", "PATCH"} {
		if got := expect(op, "", method, versions+"0.0.1", `{"tags":{"a":"b"}}`); strings.Contains(got, "ncryption") {
			t.Errorf("%s reports a plaintext version as encrypted: %s", method, got)
		}
	}

	for _, bad := range []string{
		body("", north, `{"name":"south"}`),
		body("", encryptedTarget("north", "missing")),
		body("", encryptedTarget("north", "a/b")),
		body("", strings.Replace(north, string(memservice.Subscription), string(c.AddTenant("other")), 1)),
		body(`"replicationMode":"Shallow",`, north),
		body(`"targetExtendedLocations":[{"name":"north"}],`, north),
		body("", `{"name":"north","encryption":{"osDiskImage":{"securityProfile":{"confidentialVMEncryptionType":"EncryptedWithPmk"}}}}`),
		body("", `{"name":"north","encryption":{"dataDiskImages":[{"lun":3,"diskEncryptionSetId":"`+encryptionSetsID+`a"}]}}`),
	} {
		expect(op, fault.InvalidParameter, "PUT", versions+"1.0.0", bad)
	}
	publisher := c.As("", "Contributor", groupID)
	expect(publisher, fault.LinkedAuthorization, "PUT", versions+"1.0.0", body("", north))
	expect(op, "", "PUT", versions+"1.0.0", body("", north, south))
	expect(op, "", "PUT", versions+"1.0.0", body("", encryptedTarget("north", "A"), south))
	if got := expect(publisher, "", "PUT", versions+"1.0.0", body("", `{"name":"north"}`, `{"name":"south"}`)); !strings.Contains(got, "Sets/b") {
		t.Errorf("a PUT without the member dropped it: %s", got)
	}
	expect(op, fault.PropertyChangeNotAllowed, "PUT", versions+"1.0.0", body("", north, encryptedTarget("south", "c")))
	expect(op, fault.InvalidParameter, "PUT", versions+"2.0.0", body("", north, encryptedTarget("south", "c")))
	if got := expect(op, "", "GET", encryptionSetsID+"b/associatedResources", ""); !strings.Contains(got, versions+"1.0.0") {
		t.Errorf("associated resources: %s", got)
	}
	for _, id := range []string{encryptionSetsID + "a", encryptionSetsID + "b", keysGroupID} {
		expect(op, "CannotDeleteResource", "DELETE", id, "")
	}
	expect(op, "", "DELETE", versions+"1.0.0", "")
	expect(op, "", "DELETE", encryptionSetsID+"b", "")
	expect(op, "", "DELETE", keysGroupID, "")
	if left := c.Machine.View().EncryptionSets(""); len(left) > 0 {
		t.Errorf("%d sets outlived their resource group", len(left))
	}

	for setting, code := range map[string]fault.Code{
		`"encryption":{"type":"EncryptionAtRestWithCustomerKey"}`:                          fault.InvalidParameter,
		`"encryptionSettingsCollection":{"enabled":true}`:                                  fault.InvalidParameter,
		`"securityProfile":{"securityType":"ConfidentialVM_DiskEncryptedWithPlatformKey"}`: fault.InvalidParameter,
		`"networkAccessPolicy":"DenyAl"`:                                                   fault.InvalidParameter,
		`"encryption":{},"encryptionSettingsCollection":{"enabled":false}`:                 "",
	} {
		expect(op, code, "PUT", groupID+"/providers/Microsoft.Compute/snapshots/s", `{"location":"north","properties":{`+setting+
			`,"creationData":{"createOption":"Copy","sourceResourceId":"`+versions+`0.0.1"}}}`)
	}
}
