package manage_test

import (
	"fmt"
	"strings"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
)

const hintedVersion = "/galleries/g/images/i/versions/1.0.0"

// hintFor returns the body of a hint for the OS disk of hintedVersion.
func hintFor(operator caller) string {
	_, rest, _ := strings.Cut(operator(200, "GET "+hintedVersion, ""), `"root":"`)
	return fmt.Sprintf(`{"lun":-1,"root":"%.64s","order":"AQAB"}`, rest)
}

func TestBootHintRoutes(t *testing.T) {
	const hints, versions = hintedVersion + "/boot-hints", "Microsoft.Compute/galleries/images/versions"
	f := newHostsFixture(t)
	hint, before := hintFor(f.operator), f.operator(200, "GET "+hintedVersion, "")
	reader := newCaller(f.withActions(f.g, versions+"/read"), t, f.Cluster)
	writer := newCaller(f.withActions(f.g, versions+"/write"), t, f.Cluster)
	refused := func(by caller, status int, body, text string) { // the check predicts the write
		t.Helper()
		by(status, "POST "+hints+"/check", body, text)
		by(status, "POST "+hints, body, text)
	}
	refused(reader, 403, hint, "")
	refused(writer, 400, `{"lun":-1,"root":"x"}`, "root")
	refused(writer, 409, strings.Replace(hint, "-1", "3", 1), "LUN 3")
	writer(204, "POST "+hints+"/check", hint)
	writer(404, "DELETE "+hints, "")
	writer(400, "POST "+hints, strings.Replace(hint, "AQAB", "", 1), "order")
	writer(400, "POST "+hints, strings.Replace(hint, "AQAB", strings.Repeat("AQAB", gallery.MaxBootHint), 1), "order")
	writer(204, "POST "+hints, hint)
	f.operator(200, "GET "+hintedVersion, "", before)

	reader(200, "GET "+hints, "", "AQAB")
	reader(403, "DELETE "+hints, "")
	f.asHost(f.operator(200, "POST /hosts", `{"name":"in","scope":["g/i"]}`))(200, "GET "+hints, "", "AQAB")
	f.asHost(f.operator(200, "POST /hosts", `{"name":"out","scope":["g/i2"]}`))(403, "GET "+hints, "")

	f.Apply(&command.LockPut{Lock: gallery.Lock{Scope: f.g, Name: "frozen", Level: gallery.LockReadOnly}})
	refused(writer, 409, hint, "frozen")
	f.Apply(&command.LockPut{Lock: gallery.Lock{Scope: f.g, Name: "frozen", Level: gallery.LockCanNotDelete}})
	writer(204, "POST "+hints, hint)
	writer(409, "DELETE "+hints, "", "frozen")
	f.Apply(&command.LockDelete{Scope: f.g, Name: "frozen"})

	f.operator(200, "PUT "+hintedVersion+"/revocation", `{"reason":"bad"}`)
	reader(200, "GET "+hints, "", "AQAB") // for loggia version show; no data can be read
	writer(204, "DELETE "+hints, "")
	reader(200, "GET "+hints, "", `"value":[]`)
}
