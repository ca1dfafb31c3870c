package machine

import (
	"slices"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
)

// moveMirrors takes all mirrors out of a region that is drained or removed. If to is empty, each gets its own choice.
func (e *entry) moveMirrors(from, to gallery.RegionName) {
	if !e.knows(feature.MirrorRegions) {
		return
	}
	for _, m := range e.Mirrors("") {
		if m.Location == from {
			e.moveMirror(m, to)
		}
	}
}

// moveMirror abandons a running import, which the new region then repeats.
func (e *entry) moveMirror(old *gallery.Mirror, to gallery.RegionName) {
	if to == "" {
		if to = e.regionForMirror(old); to == "" {
			return
		}
	}
	row, version := *old, e.unfinishedVersion(old)
	if version != nil {
		e.rememberRemoved(version) // while the mirror still names its file
	}
	row.Location, row.Status.Pending = to, nil
	e.requestMirrorCheck(row)
	if version != nil {
		e.removeVersion(version, false)
	}
	event := e.newEvent(&command.MirrorPut{Mirror: row})
	event.Origin = gallery.Origin{CallerName: event.CallerName,
		Note: "moved to region " + string(to) + ": an operator drained or removed region " + string(old.Location)}
	e.appendEvent(*event)
}

// regionForMirror chooses a mirror's next region, preferably one where its owner wants the image. It returns "" if
// the subscription can use no other region.
func (e *entry) regionForMirror(m *gallery.Mirror) gallery.RegionName {
	var candidates []gallery.RegionName
	image := e.Image(m.Image)
	for _, r := range image.Defaults.Regions {
		candidates = append(candidates, r.Region)
	}
	for _, v := range slices.Backward(e.Versions(m.Image)) {
		for _, t := range v.Publishing.TargetRegions {
			candidates = append(candidates, t.Region)
		}
	}
	candidates = append(candidates, image.Location)
	for _, r := range e.Regions() {
		candidates = append(candidates, r.Name)
	}
	for _, name := range candidates {
		if name != m.Location && e.Region(name) != nil && len(e.storesOf(name)) > 0 &&
			e.checkRegionAccess(m.Image.Subscription, name) == nil {
			return name
		}
	}
	return ""
}
