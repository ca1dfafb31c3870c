package machine

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// moveMirrors moves all mirrors out of a region that is drained or removed. If to is empty, regionForMirror chooses a
// region for each.
func moveMirrors(e *entry, from, to gallery.RegionName) {
	if !e.knows(feature.MirrorRegions) {
		return
	}
	for _, m := range e.Mirrors("") {
		if m.Location == from {
			moveMirror(e, m, to)
		}
	}
}

// moveMirror moves a mirror to another region. A running import is abandoned, and the new region repeats it.
func moveMirror(e *entry, old *gallery.Mirror, to gallery.RegionName) {
	if to == "" {
		if to = regionForMirror(e.View, old); to == "" {
			return
		}
	}
	row, version := *old, unfinishedVersion(e.View, old)
	if version != nil {
		rememberRemoved(e.Tx, version) // must run before the mirror forgets the pending file
	}
	row.Location, row.Status.Pending = to, nil
	requestMirrorCheck(e.Tx, row)
	if version != nil {
		removeVersion(e, version, false)
	}
	event := e.newEvent(&command.MirrorPut{Mirror: row})
	event.Origin = gallery.Origin{CallerName: event.CallerName,
		Note: "moved to region " + string(to) + ": an operator drained or removed region " + string(old.Location)}
	appendEvent(e.Tx, *event)
}

// regionForMirror chooses a mirror's next region, preferably one where its owner wants the image. It returns "" if
// the subscription can use no other region.
func regionForMirror(view *state.View, m *gallery.Mirror) gallery.RegionName {
	var candidates []gallery.RegionName
	image := view.Image(m.Image)
	for _, r := range image.Defaults.Regions {
		candidates = append(candidates, r.Region)
	}
	for _, v := range slices.Backward(view.Versions(m.Image)) {
		for _, t := range v.Publishing.TargetRegions {
			candidates = append(candidates, t.Region)
		}
	}
	candidates = append(candidates, image.Location)
	for _, r := range view.Regions() {
		candidates = append(candidates, r.Name)
	}
	for _, name := range candidates {
		if name != m.Location && view.Region(name) != nil && len(storesOf(view, name)) > 0 &&
			checkRegionAccess(view, m.Image.Subscription, name) == nil {
			return name
		}
	}
	return ""
}
