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
// loggia upload records Linux and V2 unless told otherwise, and copies inherit them. So these values count only if an
// ARM request named them, or if they come from a definition. The Azure CLI sends V1 unless told otherwise, so V1 counts
// only if it was given to loggia upload, or comes from a definition.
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
	fromUpload := row.Ref.Kind == gallery.PlainSnapshot && cmp.Or(p.CreationData.CreateOption, "Upload") == "Upload"
	if fromUpload {
		known.OSType, known.Generation = "", "" // an ARM update by an earlier release has copied the defaults
	}
	fromDefinition := p.CreationData.CreateOption == "FromImage" && len(p.CreationData.GalleryImageReference) > 0
	if fromDefinition || row.OSType == gallery.OSWindows {
		known.OSType = row.OSType
	}
	if fromDefinition || fromUpload && row.HyperVGeneration == gallery.GenerationV1 {
		known.Generation = row.HyperVGeneration
	} else if known.Generation == gallery.GenerationV1 {
		known.Generation = ""
	}
	return known
}
