package azure_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/fsm/command"
	"loggia/testing/harness/memservice"
)

// doAt is do with an api-version.
func (w *workflow) doAt(version, method, id, body string) map[string]any {
	w.t.Helper()
	call := newCall(method, id, body)
	call.APIVersion = version
	result, err := w.ARM.Do(w.Operator, call)
	w.Must(nil, err)
	return result.Body
}

func (w *workflow) lacks(value any, part string) {
	w.t.Helper()
	if got := template.Encode(value); strings.Contains(got, part) {
		w.t.Errorf("unexpected %s in %.3000s", part, got)
	}
}

func copyOfBase(more string) string {
	return `{"location":"north","properties":{` + more + `"creationData":{"createOption":"Copy","sourceResourceId":"` + baseSnapshot + `"}}}`
}

func TestNamesMatchInAnyCase(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	w.contains(w.do("PUT", w.versions+"1.0.0", `{"Location":"north","Tags":{"Team":"a"},"Properties":{
		"StorageProfile":{"Source":{"ID":"","VirtualMachineId":""},"OSDiskImage":{"HostCaching":"","Source":{"Id":"`+baseSnapshot+`"}}},
		"PublishingProfile":{"ExcludeFromLatest":true,"TargetRegions":[{"Name":"north"},{"NAME":"south"}]}}}`),
		`"excludeFromLatest":true`, `"name":"south"`, `"tags":{"Team":"a"}`)
	w.refused(fault.InvalidRequestContent, "PATCH", w.versions+"1.0.0", `{"tags":{},"Tags":{"a":"b"}}`)
	w.refused(fault.InvalidParameter, "PUT", computeInGroup+"/disks/d",
		copyOfBase(`"SecurityProfile":{"SecurityType":"ConfidentialVM_DiskEncryptedWithPlatformKey"},`))

	const lock = groupID + "/providers/Microsoft.Authorization/locks/l"
	w.refused(fault.InvalidRequestContent, "PUT", lock, `{"properties":{"level":"ReadOnly","Level":"CanNotDelete"}}`)
	w.contains(w.do("PUT", lock, `{"PROPERTIES":{"LEVEL":"CanNotDelete"}}`), `"level":"CanNotDelete"`)
}

func TestDatesAndTagsComeBackAsSent(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	version := w.versions + "1.0.0"
	w.contains(w.do("PUT", version, fromBase), `"tags":{}`)
	for id, body := range map[string]string{
		version:                                  `{"properties":{"publishingProfile":{"endOfLifeDate":%q}}}`,
		computeInGroup + "/galleries/g/images/i": `{"properties":{"endOfLifeDate":%q}}`,
	} {
		for sent, want := range map[string]string{
			"2044-05-06T00:00:00+00:00": "2044-05-06T00:00:00+00:00",
			"2044-05-06t07:08:09.25z":   "2044-05-06T07:08:09.25+00:00",
		} {
			w.contains(w.do("PATCH", id, fmt.Sprintf(body, sent)), `"endOfLifeDate":"`+want+`"`)
		}
		w.lacks(w.do("PATCH", id, fmt.Sprintf(body, "")), "endOfLifeDate")
	}
}

func TestPlatformKeyIsAccepted(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	const platform = `"encryption":{"type":"EncryptionAtRestWithPlatformKey"}`
	for _, id := range []string{computeInGroup + "/disks/d", computeInGroup + "/snapshots/s"} {
		for range 2 {
			w.contains(w.do("PUT", id, copyOfBase(platform+`,"osType":"",`)), platform)
		}
		w.refused(fault.InvalidParameter, "PATCH", id, `{"properties":{"encryption":{"diskEncryptionSetId":"/x"}}}`)
		w.refused(fault.InvalidParameter, "PATCH", id, `{"properties":{"encryption":{"type":"EncryptionAtRestWithCustomerKey"}}}`)
	}
}

func TestSameFeaturesAreNoChange(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	const id = computeInGroup + "/galleries/g/images/f"
	const body = `{"location":"north","properties":{"osType":"Linux","osState":"Generalized",
		"identifier":{"publisher":"p","offer":"o","sku":"features"},"features":[%s]}}`
	const hibernate, controllers = `{"name":"IsHibernateSupported","value":"True"}`, `{"name":"DiskControllerTypes","value":"SCSI, NVMe"}`
	for _, features := range []string{
		hibernate + "," + controllers,
		hibernate + "," + controllers, // the stored list has the default SecurityType too
		`{"name":"diskControllerTypes","value":"NVMe,SCSI"},` + hibernate,
	} {
		w.contains(w.doAt("2025-03-03", "PUT", id, fmt.Sprintf(body, features)), hibernate+","+controllers, "TrustedLaunchSupported")
	}
	w.refused(fault.PropertyChangeNotAllowed, "PUT", id, fmt.Sprintf(body, hibernate+`,{"name":"DiskControllerTypes","value":"SCSI"}`))
}

func TestCopyStartReachesAnotherRegion(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	const id = computeInGroup + "/snapshots/far"
	body := strings.NewReplacer("north", "south", "Copy", "CopyStart").Replace(copyOfBase(`"incremental":true,`))
	w.contains(w.do("PUT", id, body), `"completionPercent":0`, "Creating")
	w.replicateBase("south", 1)
	w.contains(w.do("PUT", id, body), `"completionPercent":100`, "Succeeded")
}

func TestSourceInThePublishingProfile(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	const image = computeInGroup + "/images/golden"
	const source = `"source":{"managedImage":{"id":"` + image + `"}}`
	const body = `{"location":"north","properties":{"publishingProfile":{` + source + `}}}`
	w.do("PUT", image, `{"location":"north","properties":{"storageProfile":{"osDisk":{"osType":"Linux","snapshot":{"id":"`+baseSnapshot+`"}}}}}`)
	for _, version := range []string{"2018-06-01", "2019-03-01"} {
		w.contains(w.doAt(version, "PUT", w.versions+"1.0.0", body), source, "Succeeded")
	}
	current := w.do("GET", w.versions+"1.0.0", "")
	w.contains(current, `"source":{"id":"`+image+`"}`)
	w.lacks(current, "managedImage")
	w.refused(fault.PropertyChangeNotAllowed, "PUT", w.versions+"1.0.0", strings.Replace(body, "golden", "other", 1))
	w.refused(fault.InvalidParameter, "PUT", w.versions+"2.0.0",
		strings.Replace(body, `"publishingProfile"`, `"storageProfile":{"source":{"id":"`+baseSnapshot+`"}},"publishingProfile"`, 1))
}

func TestStateOfSharedAndSoftDeletedVersions(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	w.do("PUT", w.versions+"1.0.0", fromBase)
	w.do("PUT", sharedGalleryID, toCommunity)
	w.do("POST", sharedGalleryID+"/share", enableCommunity)
	name := template.Get(w.do("GET", sharedGalleryID, "").Body, "properties", "sharingProfile", "communityGalleryInfo", "publicNames")
	shared := fmt.Sprintf("%s/providers/Microsoft.Compute/locations/north/communityGalleries/%s/images/i/versions/1.0.0",
		memservice.Subscription.Scope(), name.([]any)[0])
	w.contains(w.doAt("2026-03-03", "GET", shared, ""), `"imageState":"Active"`)
	w.lacks(w.do("GET", shared, ""), "imageState")

	w.do("POST", sharedGalleryID+"/share", resetSharing)
	w.do("PATCH", sharedGalleryID, `{"properties":{"softDeletePolicy":{"isSoftDeleteEnabled":true}}}`)
	w.do("DELETE", w.versions+"1.0.0", "")
	const deleted = sharedGalleryID + "/softDeletedArtifactTypes/images/artifacts/i/versions"
	row := w.doAt("2026-03-03", "GET", deleted, "")["value"].([]any)[0]
	w.contains(row, `"consumptionEndTime":"`+template.GetText(row, "properties", "softDeletedTime")+`"`)
	w.lacks(w.do("GET", deleted, ""), "consumptionEndTime")
}

func TestNewestAPIVersion(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	provider := fmt.Sprintf("%s/providers/Microsoft.Compute", memservice.Subscription.Scope())
	w.contains(w.do("GET", provider, ""), `"apiVersions":["2026-03-03"`)
	w.contains(w.do("GET", provider, ""), `"defaultApiVersion":"2025-12-03"`)
	w.refused(fault.NotFound, "POST", provider+"/locations/north/sharedGallerySubscriptions/s/sharedGalleries/g/accept", "")

	with := func(property string) string {
		return strings.Replace(fromBase, `"properties":{`, `"properties":{`+property+",", 1)
	}
	const metadata = `"internalMetadataList":[{"metadataKey":"a"}]`
	w.contains(w.doAt("2026-03-03", "PUT", w.versions+"1.0.0", with(`"imageMetadataProfiles":[{`+metadata+`}]`)), metadata)

	call := newCall("PUT", w.versions+"2.0.0", with(`"publishingProfile":{"targetRegions":[{"name":"north","encryption":
		{"dataDiskImages":[{"lun":0,"securityProfile":{"confidentialVMEncryptionType":"DataDiskEncryptedWithCmk"}}]}}]}`))
	call.APIVersion = "2026-03-03"
	_, err := w.ARM.Do(w.Operator, call)
	if f, ok := errors.AsType[*fault.Fault](err); !ok || !strings.HasSuffix(f.Target, "dataDiskImages[0].securityProfile") {
		t.Errorf("a confidential data disk: %v", err)
	}
}
