package service

import (
	"cmp"
	"encoding/json"
	"strings"

	"loggia/api/resource"
	"loggia/gallery"
)

// knownTraits returns the traits of a snapshot, managed disk or managed image that somebody has stated.
//
// loggia upload records Linux and V2 unless told otherwise, copies inherit them, and a managed image defaults to V1.
// So these values count only if an ARM request named them, or if they come from a definition.
func knownTraits(row *gallery.Snapshot) resource.Traits {
	var wire struct {
		Properties struct {
			OSType, HyperVGeneration string
			CreationData             struct {
				CreateOption          string
				GalleryImageReference map[string]any
			}
			SupportedCapabilities struct{ Architecture string }
			StorageProfile        struct {
				OSDisk struct{ OSType, OSState string }
			}
		}
	}
	_ = json.Unmarshal(row.Wire, &wire) // what is missing or unreadable is unknown
	p := wire.Properties
	known := resource.Traits{OSType: cmp.Or(p.OSType, p.StorageProfile.OSDisk.OSType), OSState: p.StorageProfile.OSDisk.OSState,
		Generation: p.HyperVGeneration, Architecture: row.Architecture}
	for _, architecture := range []string{gallery.ArchX64, gallery.ArchArm64} { // the schema stores any text here
		if strings.EqualFold(p.SupportedCapabilities.Architecture, architecture) {
			known.Architecture = architecture
		}
	}
	if row.Ref.Kind == gallery.PlainSnapshot && p.CreationData.CreateOption == "Upload" {
		known.OSType, known.Generation = "", "" // an ARM update by an earlier release has copied the defaults
	}
	fromDefinition := p.CreationData.CreateOption == "FromImage" && len(p.CreationData.GalleryImageReference) > 0
	if fromDefinition || row.OSType == gallery.OSWindows {
		known.OSType = row.OSType
	}
	if fromDefinition || row.HyperVGeneration == gallery.GenerationV1 && row.Ref.Kind != gallery.ManagedImage {
		known.Generation = row.HyperVGeneration
	}
	if p.CreationData.CreateOption == "Copy" && p.HyperVGeneration == gallery.GenerationV1 {
		known.Generation = "" // the Azure CLI sends V1 unless told otherwise, whatever the copied disk is
	}
	return known
}
