package service

import (
	"fmt"
	"testing"

	"loggia/gallery"
)

func TestDefaultGenerationOfTheAzureCLIIsNoFact(t *testing.T) {
	for _, option := range []string{"Upload", "Import", "Copy", "Empty"} {
		for generation, want := range map[string]string{"V1": "", "V2": "V2"} {
			row := gallery.Snapshot{Ref: gallery.SnapshotRef{Kind: gallery.ManagedDisk}, HyperVGeneration: generation,
				Wire: fmt.Appendf(nil, `{"properties":{"hyperVGeneration":%q,"creationData":{"createOption":%q}}}`, generation, option)}
			if got := knownTraits(&row).Generation; got != want {
				t.Errorf("%s with %s: the known generation is %q, want %q", option, generation, got, want)
			}
		}
	}
	if got := knownTraits(&gallery.Snapshot{HyperVGeneration: "V1"}).Generation; got != "V1" {
		t.Errorf("loggia upload with V1: the known generation is %q", got)
	}
}
