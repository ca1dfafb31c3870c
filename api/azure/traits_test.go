package azure_test

import (
	"fmt"
	"strings"
	"testing"

	"loggia/api/azure/fault"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

func TestSourceMustNotContradictDefinition(t *testing.T) {
	w := newWorkflow(t, command.CurrentVersion)
	const g = computeInGroup + "/galleries/g/images/"
	for name, traits := range map[string]string{
		"v1":          "Linux Generalized V1 x64",
		"windows":     "Windows Generalized V2 x64",
		"specialized": "Linux Specialized V2 x64",
		"arm":         "Linux Generalized V2 Arm64",
	} {
		f := strings.Fields(traits)
		w.do("PUT", g+name, fmt.Sprintf(`{"location":"north","properties":{"osType":%q,"osState":%q,"hyperVGeneration":%q,
			"architecture":%q,"identifier":{"publisher":"p","offer":"o","sku":%q}}}`, f[0], f[1], f[2], f[3], name))
	}
	base := gallery.SnapshotRef{GroupRef: gallery.GroupRef{Subscription: memservice.Subscription, Group: "default"}, Name: "uploaded"}
	w.Must(w.Snapshots.UpdateSnapshot(w.Operator, base, resource.Write{}, func(s *gallery.Snapshot) error {
		s.Disk, s.OSType, s.HyperVGeneration = w.disk, gallery.OSLinux, gallery.GenerationV2 // the defaults of loggia upload
		return nil
	}))
	w.do("PUT", w.versions+"1.0.0", fromBase)
	create := func(name, properties string) string {
		w.do("PUT", computeInGroup+"/"+name, `{"location":"north","properties":{`+properties+`}}`)
		w.do("PATCH", computeInGroup+"/"+name, `{"tags":{"a":"b"}}`) // must not turn a default into a statement
		return computeInGroup + "/" + name
	}
	copyOf := func(id string) string {
		return `"creationData":{"createOption":"Copy","sourceResourceId":"` + id + `"}`
	}
	osDisk := `"storageProfile":{"osDisk":{"osType":"Linux","osState":"Generalized","snapshot":{"id":"` + baseSnapshot + `"}}}`
	w.do("PATCH", base.Scope(), `{"tags":{"a":"b"}}`)
	number := 1
	for source, refusedBy := range map[string]string{
		w.versions + "1.0.0": "v1 windows specialized arm",
		base.Scope():         "",
		create("disks/inherits", copyOf(base.Scope())):                                                                               "",
		create("disks/stated", `"osType":"Linux","hyperVGeneration":"V2",`+copyOf(base.Scope())):                                     "v1 windows",
		create("snapshots/arm", `"supportedCapabilities":{"architecture":"arm64"},`+copyOf(baseSnapshot)):                            "i v1 windows specialized",
		create("disks/exported", `"creationData":{"createOption":"FromImage","galleryImageReference":{"id":"`+w.versions+`1.0.0"}}`): "v1 windows arm",
		create("snapshots/az", `"hyperVGeneration":"V1",`+copyOf(base.Scope())):                                                      "",
		create("images/default", osDisk):                         "windows specialized",
		create("images/bios", `"hyperVGeneration":"V1",`+osDisk): "windows specialized",
	} {
		for _, storage := range []string{`"source":{"id":%q}`, `"osDiskImage":{"source":{"id":%q}}`} {
			body := `{"location":"north","properties":{"storageProfile":{` + fmt.Sprintf(storage, source) + `}}}`
			for _, definition := range []string{"i", "v1", "windows", "specialized", "arm"} {
				number++
				id := fmt.Sprint(g, definition, "/versions/1.0.", number)
				if strings.Contains(" "+refusedBy+" ", " "+definition+" ") {
					w.refused(fault.Conflict, "PUT", id, body)
				} else {
					w.do("PUT", id, body)
				}
			}
		}
	}
	for i, data := range []string{`"hyperVGeneration":"V1",` + copyOf(baseSnapshot), copyOf(computeInGroup + "/disks/az0")} {
		source := create(fmt.Sprint("disks/az", i), data)
		for definition, want := range map[string]bool{"i": true, "v1": false} {
			result := w.do("PUT", fmt.Sprint(g, definition, "/versions/3.0.", i),
				`{"location":"north","properties":{"storageProfile":{"source":{"id":"`+source+`"}}}}`)
			if strings.Contains(result.Warning, "generation V1") != want {
				t.Errorf("%s in %s: warning %q", source, definition, result.Warning)
			}
		}
	}
	w.do("PUT", g+"windows/versions/2.0.0", `{"location":"north","properties":{"storageProfile":{"osDiskImage":{"source":{"id":"`+
		baseSnapshot+`"}},"dataDiskImages":[{"lun":0,"source":{"id":"`+computeInGroup+`/disks/stated"}}]}}}`) // a data disk does not boot
}
