package fleet

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func keepsRevocations(v *state.View) bool {
	c := v.Cluster()
	return c != nil && c.Version >= feature.HostRevocations
}

// storable returns a report without its retired names, if some member would take them for followed ones.
func storable(v *state.View, report *command.HostReport) *command.HostReport {
	if keepsRevocations(v) {
		return report
	}
	return &command.HostReport{Agent: report.Agent,
		Images: slices.DeleteFunc(slices.Clone(report.Images), func(i gallery.HostImage) bool { return i.Retired })}
}

// withinScope returns the images of a report as they are stored. Each followed name that the host may not read becomes a
// failure, and keeps only the versions whose revocation the host may learn of.
func withinScope(v *state.View, host *gallery.Host, images []gallery.HostImage) []gallery.HostImage {
	images = slices.Clone(images)
	for i := range images {
		image := &images[i]
		galleryName, name, selector := gallery.SplitFollow(image.Follow)
		_, shared := gallery.ParseSharedName(galleryName)
		problem := ""
		if _, err := gallery.ParseSelector(selector); err != nil {
			problem = "the name must be GALLERY/IMAGE/CHANNEL or GALLERY/IMAGE/latest; correct the agent's configuration"
		} else if !state.HostReads(v, host, galleryName, name) {
			problem = "the image is outside this host's scope; extend the scope, or correct the agent's configuration"
		} else if !shared {
			continue
		}
		var known []gallery.HeldVersion
		for _, held := range image.Versions {
			if source, ok := state.HeldImage(v, host, image.Follow, held); ok {
				if known = append(known, held); shared && keepsRevocations(v) {
					image.Source = source.GalleryRef
				}
			}
		}
		if problem == "" {
			continue
		}
		image.Versions, image.Target = known, ""
		if !slices.ContainsFunc(known, func(held gallery.HeldVersion) bool { return held.Version == image.Current }) {
			image.Current = ""
		}
		if !image.Retired {
			image.Error, image.LastError = problem, problem
		}
	}
	return images
}
