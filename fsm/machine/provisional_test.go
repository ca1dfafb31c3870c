package machine_test

import (
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
)

func TestFirstImportSettlesAProvisionalDefinition(t *testing.T) {
	windows := gallery.Machine{OSType: gallery.OSWindows, Generation: gallery.GenerationV1}
	for name, tc := range map[string]struct {
		provisional, hasFeatures, hasDisks bool
		changes                            bool
	}{
		"provisional":   {provisional: true, changes: true},
		"chosen":        {},
		"with features": {provisional: true, hasFeatures: true},
		"with disks":    {provisional: true, hasDisks: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newHarness(t)
			r.bootstrap("a")
			definition := image("new", "a")
			definition.Provisional = tc.provisional
			if tc.hasFeatures {
				definition.Features = []gallery.Feature{{Name: "SecurityType", Value: "TrustedLaunch"}}
			}
			r.do(&command.ImagePut{Image: definition})
			if tc.hasDisks {
				published := version(2, r.uploadOf(2, 1, gallery.ContentDisk, gallery.DomainOf(tenant)), "a", "a")
				published.Ref.ImageRef = definition.Ref
				r.do(&command.VersionPut{Version: published})
			}

			v := version(1, "", "a", "a")
			v.Ref.ImageRef, v.Disks = definition.Ref, nil
			v.Imports = []gallery.DiskImport{{LUN: gallery.LUNOS, Import: gallery.Import{ID: importID(1), URI: "https://images.example/d"}}}
			r.do(&command.VersionPut{Version: v})
			r.uploadOf(1, 1, gallery.ContentDisk, gallery.DomainOf(tenant))
			r.do(&command.VersionImported{Ref: v.Ref, Import: importID(1), Upload: upload(1), Machine: windows})

			got := r.m.View().Image(definition.Ref)
			changed := got.OSType == gallery.OSWindows && got.HyperVGeneration == gallery.GenerationV1
			if got.Provisional || changed != tc.changes || got.Architecture != gallery.ArchX64 {
				t.Errorf("got %+v", got)
			}
		})
	}
}

func TestWriteChoosesTheMachineOfAProvisionalDefinitionWithoutDisks(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	unused, used := image("unused", "a"), image("used", "a")
	for _, definition := range []gallery.Image{unused, used} {
		definition.Provisional = true
		r.do(&command.ImagePut{Image: definition})
	}
	published := version(1, r.uploadOf(1, 1, gallery.ContentDisk, gallery.DomainOf(tenant)), "a", "a")
	published.Ref.ImageRef = used.Ref
	r.do(&command.VersionPut{Version: published})

	used.OSType, unused.OSType = gallery.OSWindows, gallery.OSWindows
	r.refuse(gallery.ErrImmutable, &command.ImagePut{Image: used})
	r.do(&command.ImagePut{Image: unused})
	unused.OSType = gallery.OSLinux
	r.refuse(gallery.ErrImmutable, &command.ImagePut{Image: unused})
}
