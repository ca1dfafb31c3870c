package manage_test

import (
	"testing"

	"loggia/testing/harness/memservice"
)

func TestEnumeratedFieldsInAnyCase(t *testing.T) {
	c := memservice.New(t)
	c.AddImage()
	call := newCaller(c.Operator, t, c)
	const image = "/galleries/g/images/arm"
	call(200, "PUT "+image, `{"osType":"linux","osState":"SPECIALIZED","hyperVGeneration":"v2","architecture":"arm64",
		"publisher":"p","offer":"o","sku":"arm"}`, `"Linux"`, `"Specialized"`, `"V2"`, `"Arm64"`)
	call(200, "PATCH "+image, `{"osType":"LINUX","architecture":"ARM64"}`)
	call(400, "PUT "+image+"2", `{"osType":"linus"}`, "Linux")
	disk := string(c.UploadDisk("north"))
	call(200, "PUT "+image+"/versions/1.0.0", `{"disks":[{"lun":-1,"disk":"`+disk+`"}],"priority":"HIGH",
		"targetRegions":[{"name":"north","storageAccountType":"premium_lrs"}]}`, `"high"`, `"Premium_LRS"`)
	call(200, "PUT /groups/default/snapshots/s", `{"disk":"`+disk+`","osType":"windows","hyperVGeneration":"v1"}`, `"Windows"`, `"V1"`)
	call(200, "POST /acl/principals", `{"kind":"serviceprincipal","name":"ci"}`, `"ServicePrincipal"`)
}
