package manage_test

import (
	"strings"
	"testing"

	"loggia/testing/harness/memservice"
)

func TestPutKeepsOmittedProperties(t *testing.T) {
	c := memservice.New(t)
	c.AddImage()
	call := newCaller(c.Operator, t, c)
	const path = "/galleries/g/images/secure"
	properties := []string{`"features":[{"name":"SecurityType","value":"TrustedLaunch"}]`, `"recommended":{"vCPUs":{"min":2}}`,
		`"disallowedDiskTypes":["Standard_LRS"]`, `"purchasePlan":{"name":"p"}`, `"eula":"e"`, `"privacyStatementUri":"p"`,
		`"releaseNoteUri":"r"`}
	call(200, "PUT "+path, `{"osType":"Linux","osState":"Generalized","hyperVGeneration":"V2","architecture":"x64",
		"publisher":"p","offer":"secure","sku":"s",`+strings.Join(properties, ",")+"}", properties...)
	call(200, "PUT "+path, `{}`, properties...)
	call(409, "PUT "+path, `{"features":[]}`, "features")
	call(409, "PATCH "+path, `{"eula":""}`, "eula")
	got := call(200, "PUT "+path, `{"allowUpdateImage":true,"features":[],"recommended":{},"disallowedDiskTypes":[],"releaseNoteUri":""}`)
	for _, removed := range []string{"features", "recommended", "disallowedDiskTypes", "releaseNoteUri"} {
		if strings.Contains(got, removed) {
			t.Errorf("%s was not removed: %s", removed, got)
		}
	}
}
