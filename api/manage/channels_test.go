package manage_test

import (
	"strings"
	"testing"

	"loggia/testing/harness/memservice"
)

func TestChannelNamesItsRevokedVersion(t *testing.T) {
	c := memservice.New(t)
	c.AddImage()
	call := newCaller(c.Operator, t, c)
	const image = "/galleries/g/images/i"
	for _, number := range []string{"1.0.0", "1.1.0"} {
		call(200, "PUT "+image+"/versions/"+number, `{"disks":[{"lun":-1,"disk":"`+string(c.UploadDisk("north"))+`"}]}`)
		call(200, "PUT "+image+"/channels/stable", `{"version":"`+number+`"}`)
	}
	call(200, "PUT "+image+"/versions/1.1.0/revocation", `{"reason":"broken"}`)
	call(200, "GET "+image+"/channels/stable", "", `"version":"1.0.0","revoked":"1.1.0"`)
	if got := call(200, "POST "+image+"/channels/stable/rollback", `{}`, `"version":"1.0.0"`); strings.Contains(got, "revoked") {
		t.Errorf("after the rollback: %s", got)
	}
}
