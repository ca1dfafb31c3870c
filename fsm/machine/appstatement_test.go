package machine_test

import (
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/signature"
	"loggia/testing/harness/signer"
)

func TestChannelKeyNeedsASignatureOfTheCurrentActions(t *testing.T) {
	r, key, app, v := newHarness(t), signer.New(t), application("debian"), appVersion(1, "a")
	r.bootstrap("a")
	r.do(&command.ImagePut{Image: app})
	id := r.uploadOf(1, 1, gallery.ContentBlob, gallery.DomainOf(tenant))
	v.Disks = []gallery.VersionDisk{{LUN: gallery.LUNPackage, Disk: id}}
	r.do(&command.VersionPut{Version: v})
	sign := func(actions ...signature.Action) {
		disk := r.m.View().Disk(id)
		statement, err := signature.Statement{Name: "g/@debian/1.0.1", Disks: []signature.Disk{{Size: disk.Size, Root: disk.Root.String()}},
			App: &signature.App{Install: v.App.Install, Remove: v.App.Remove, Actions: actions}}.Bytes()
		if err != nil {
			t.Fatal(err)
		}
		r.do(&command.SignatureAdd{Version: v.Ref, Published: r.m.View().Version(v.Ref).Created, Disks: []gallery.DiskID{id},
			Bundle: key.Sign(statement)})
	}
	set := &command.ChannelSet{Image: app.Ref, Name: "stable", Version: &v.Ref.Version, SetKey: true, Key: string(key.Public.PEM())}

	sign()
	app.Wire = []byte(`{"properties":{"customActions":[{"name":"x","script":"s","parameters":[{"name":"p","defaultValue":"d"}]}]}}`)
	r.do(&command.ImagePut{Image: app})
	r.refuse(gallery.ErrVerification, set)
	sign(signature.Action{Name: "x", Script: "s", Parameters: []signature.Parameter{{Name: "p", Default: "d"}}})
	r.do(set)

	app.Description = "not signed"
	r.do(&command.ImagePut{Image: app})
	app.Wire = []byte(`{"properties":{"customActions":[{"name":"x","script":"other"}]}}`)
	r.refuse(gallery.ErrConflict, &command.ImagePut{Image: app})
	v.Wire = []byte(`{"properties":{"publishingProfile":{"customActions":[{"name":"y","script":"s"}]}}}`)
	r.refuse(gallery.ErrConflict, &command.VersionPut{Version: v})
}
