package azure_test

import (
	"fmt"
	"strings"
	"testing"

	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

const exportID = groupID + "/exportTemplate"

func (w *workflow) exportGroup(request string) (text string, warnings any) {
	w.t.Helper()
	body := w.do("POST", exportID, request).Body
	return template.Encode(body["template"]), body["error"]
}

func TestExportedGroupDeploysAgain(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.do("PATCH", computeInGroup+"/galleries/g", `{"tags":{"[k]":"[v]","copy":"it's"},"properties":{"description":"[[x]"}}`)
		w.do("PUT", computeInGroup+"/snapshots/gone", `{"location":"north",
			"properties":{"creationData":{"createOption":"Copy","sourceResourceId":"`+baseSnapshot+`"}}}`)
		w.do("PUT", w.versions+"1.0.0", strings.Replace(fromBase, "snapshots/base", "snapshots/gone", 1))
		w.do("DELETE", computeInGroup+"/snapshots/gone", "")
		published := gallery.VersionRef{Version: gallery.Version{Major: 2}}
		published.Subscription, published.Gallery, published.Image = memservice.Subscription, "g", "i"
		w.Must(w.Galleries.UpdateVersion(w.Operator, published, resource.Write{}, func(v *gallery.ImageVersion) error {
			v.Disks = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: w.disk}, {LUN: 3, Disk: w.UploadDisk("north")}}
			return nil
		}))
		w.do("PUT", computeInGroup+"/disks/d", `{"location":"north",
			"properties":{"creationData":{"createOption":"Copy","sourceResourceId":"`+baseSnapshot+`"}}}`)
		w.do("PUT", computeInGroup+"/images/m", `{"location":"north",
			"properties":{"storageProfile":{"osDisk":{"osType":"Linux","managedDisk":{"id":"`+computeInGroup+`/disks/d"}}}}}`)
		w.do("PUT", computeInGroup+"/galleries/g/applications/a", `{"location":"north","properties":{"supportedOSType":"Linux"}}`)
		w.do("PUT", computeInGroup+"/diskEncryptionSets/e", `{"location":"north",
			"properties":{"activeKey":{"keyUrl":"https://vault.example/keys/k/1"}}}`)

		for _, options := range []string{"IncludeParameterDefaultValue,IncludeComments", "SkipAllParameterization"} {
			text, warnings := w.exportGroup(fmt.Sprintf(`{"resources":["*"],"options":%q}`, options))
			if warnings != nil || strings.Contains(text, "provisioningState") {
				t.Errorf("%s: warnings %v for %s", options, warnings, text)
			}
			w.whatIf(w.deployment("Complete", text, ""), "NoChange:9")
			w.deploy(w.deployment("Complete", text, ""), "Succeeded")
		}

		text, _ := w.exportGroup(`{"resources":["*"],"options":"IncludeParameterDefaultValue"}`)
		second, copied := strings.Replace(deploymentID, "default", "default2", 1), groupID+"2/providers/Microsoft.Compute"
		w.do("PUT", groupID+"2", `{"location":"north"}`)
		w.do("PUT", second, w.deployment("Incremental", text, `galleries_g_name: "h"`))
		w.lead()
		w.contains(w.do("GET", second, "").Body, `"provisioningState":"Succeeded"`)
		w.contains(w.do("GET", copied+"/galleries/h", ""), `"[k]":"[v]"`, `"description":"[[x]"`, `"copy":"it's"`)
		w.contains(w.do("GET", copied+"/galleries/h/images/i/versions/2.0.0", ""), `"lun":3`)
		w.contains(w.do("GET", copied+"/images/m", ""), copied+"/disks/d")
		if got := len(w.do("GET", groupID+"2/resources", "").Body["value"].([]any)); got != 9 {
			t.Errorf("the new group has %d resources, want 9", got)
		}
	})
}

func TestExportHasNoSignedURLs(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		const signed = "https://files.example/a b?se=1&sig=hidden"
		application := computeInGroup + "/galleries/g/applications/a"
		w.do("PUT", application, `{"location":"north","properties":{"supportedOSType":"Linux","releaseNoteUri":"https://a.example/?page=2"}}`)
		w.do("PUT", application+"/versions/1.0.0", `{"location":"north","properties":{"publishingProfile":{
			"source":{"mediaLink":"https://files.example/p?hidden"},"manageActions":{"install":"curl '`+signed+`'","remove":"true"}}}}`)
		w.do("PUT", w.versions+"1.0.0", `{"location":"north","properties":{"storageProfile":{"osDiskImage":{"source":{"uri":"`+signed+`"}}}}}`)
		w.do("PUT", computeInGroup+"/snapshots/s", `{"location":"north","properties":{"creationData":{"createOption":"Import","sourceUri":"`+signed+`"}}}`)
		w.do("PUT", computeInGroup+"/images/m", `{"location":"north","properties":{"storageProfile":{"osDisk":{"osType":"Linux","blobUri":"`+signed+`"}}}}`)
		text, warnings := w.exportGroup(`{"resources":["*"],"options":"SkipAllParameterization"}`)
		if got := text + template.Encode(warnings); strings.Contains(got, "hidden") || !strings.Contains(got, "?page=2") {
			t.Errorf("got %s", got)
		}
		w.contains(warnings, "galleries_g_a_1_0_0_mediaLink", "galleries_g_a_1_0_0_install", "images_m_blobUri")
		w.refused(fault.InvalidTemplate, "POST", deploymentID+"/validate", w.deployment("Incremental", text, ""))
		// The imports are still in progress, so those resources are written again.
		w.whatIf(w.deployment("Incremental", text, `galleries_g_a_1_0_0_install: "curl '`+signed+`'"`), "Deploy:4 NoChange:4")
	})
}

func TestExportHasNoFeedSecrets(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		const link = "https://a.example/feeds/files/f/loggia-feed.00000000-0000-4000-8000-000000000001.hidden/i/i-1.0.0.raw"
		w.do("PUT", computeInGroup+"/images/m", `{"location":"north","properties":{"storageProfile":{"osDisk":{"osType":"Linux","blobUri":"`+link+`"}}}}`)
		text, warnings := w.exportGroup(`{"resources":["*"],"options":"SkipAllParameterization"}`)
		if got := text + template.Encode(warnings); strings.Contains(got, "hidden") {
			t.Errorf("got %s", got)
		}
		w.contains(warnings, "images_m_blobUri")
	})
}

func TestExportHasOnlyWhatTheCallerMayRead(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		w.do("PATCH", baseSnapshot, `{"tags":{"t":"private"}}`)
		w.do("PUT", subscriptionID+"/providers/Microsoft.Authorization/roleDefinitions/11111111-0000-4000-8000-000000000001",
			`{"properties":{"roleName":"lister","assignableScopes":["`+subscriptionID+`"],
			"permissions":[{"actions":["Microsoft.Resources/*/read","Microsoft.Compute/galleries/*"]}]}}`)
		all := newCall("POST", exportID, `{"resources":["*"]}`)
		for role, want := range map[string]bool{"lister": false, "Reader": true} {
			result, err := w.ARM.Do(w.As("", role, groupID), all)
			got := template.Encode(result.Body)
			if err != nil || strings.Contains(got, "private") != want || strings.Contains(got, "left out") == want {
				t.Errorf("%s: got %s, %v", role, got, err)
			}
			w.contains(result.Body, `"galleries_g_name":{"type":"string"}`)
		}
		_, err := w.ARM.Do(w.As("", "Owner", computeInGroup+"/galleries/g"), all)
		w.contains(err, "AuthorizationFailed")
	})
}

func TestExportRequests(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		text, _ := w.exportGroup(`{"resources":["` + computeInGroup + `/galleries/G/images/i"]}`)
		w.whatIf(w.deployment("Incremental", text, ""), "NoChange:1")
		w.do("PUT", groupID+"2", `{"location":"north"}`)
		w.refused(fault.InvalidParameter, "POST", groupID+"2/exportTemplate", `{"resources":["`+baseSnapshot+`"]}`)
		w.refused(fault.ResourceGroupNotFound, "POST", groupID+"3/exportTemplate", `{"resources":["*"]}`)
		for _, bad := range []string{`{}`, `{"resources":["x"]}`, `{"resources":["*"],"options":"All"}`, `{"resources":["*"],"outputFormat":"Bicep"}`} {
			w.refused(fault.InvalidParameter, "POST", exportID, bad)
		}
		for i := range 498 {
			w.do("PUT", fmt.Sprint(w.versions, "1.0.", i), fromBase)
		}
		w.contains(w.refused(fault.InvalidParameter, "POST", exportID, `{"resources":["*"]}`), "at most 500 resources, not 501")
	})
}

func TestExportedVersionUsesTheExportedEncryptionSet(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		set := computeInGroup + "/diskEncryptionSets/e"
		w.do("PUT", set, `{"location":"north","properties":{"activeKey":{"keyUrl":"https://vault.example/keys/k/1"}}}`)
		w.do("PUT", w.versions+"1.0.0", `{"location":"north","properties":{"storageProfile":{"source":{"id":"`+baseSnapshot+`"}},
			"publishingProfile":{"targetRegions":[{"name":"north","encryption":{"osDiskImage":{"diskEncryptionSetId":"`+set+`"}}}]}}}`)
		text, _ := w.exportGroup(`{"resources":["*"],"options":"IncludeParameterDefaultValue"}`)
		const id = `"[resourceId('Microsoft.Compute/diskEncryptionSets', parameters('diskEncryptionSets_e_name'))]"`
		if !strings.Contains(text, `"diskEncryptionSetId":`+id) || !strings.Contains(text, `"dependsOn":[`+id) {
			t.Errorf("the version does not refer to the set in %s", text)
		}
		w.whatIf(w.deployment("Incremental", text, ""), "Deploy:1 NoChange:4") // encryption is still in progress
	})
}
