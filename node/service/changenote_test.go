package service

import (
	"testing"

	"loggia/gallery"
)

func TestVersionChangeNotes(t *testing.T) {
	west := gallery.PublishingProfile{TargetRegions: []gallery.TargetRegion{{Region: "west"}}}
	excluded := gallery.PublishingProfile{TargetRegions: []gallery.TargetRegion{{Region: "west", ReplicaCount: 2}}, ExcludeFromLatest: true}
	stored := &gallery.ImageVersion{Publishing: west}
	for want, x := range map[string]struct{ row, old *gallery.ImageVersion }{
		"publish":                            {stored, nil},
		"publish by import":                  {&gallery.ImageVersion{Imports: make([]gallery.DiskImport, 1)}, nil},
		"edit":                               {stored, stored},
		"edit: tags":                         {&gallery.ImageVersion{Publishing: west, Tags: map[string]string{"key": "secret"}}, stored},
		"edit: regions, exclude from latest": {&gallery.ImageVersion{Publishing: excluded}, stored},
		"edit: regions, include in latest":   {stored, &gallery.ImageVersion{Publishing: excluded}},
	} {
		if got := versionChange(x.row, x.old); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
