package consoleview

import (
	"maps"
	"slices"

	"loggia/gallery"
)

// A version row has a few short tags, so that the size of a page does not depend on them.
const (
	maxRowTags   = 3
	maxTagLength = 40 // characters of KEY=VALUE
)

// publisher names who created a version. An operator token is recorded by its name. A principal that was deleted or
// belongs to another tenant than the caller keeps its id (S2).
func (r *reader) publisher(v *gallery.ImageVersion) string {
	p := r.view.Principal(gallery.PrincipalID(v.CreatedBy))
	if p != nil && (r.caller.Operator() || p.Tenant == r.caller.Tenant) {
		return p.Name
	}
	return v.CreatedBy
}

// rowTags returns the first tags as KEY=VALUE, starting with those that match the search, and how many it left out.
func rowTags(tags map[string]string, search string) (shown []string, more int) {
	var others []string
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		text := key + "=" + tags[key]
		list := &others
		if matches(search, nil, text) {
			list = &shown
		}
		if runes := []rune(text); len(runes) > maxTagLength {
			text = string(runes[:maxTagLength-1]) + "…"
		}
		*list = append(*list, text)
	}
	shown = append(shown, others...)[:min(len(tags), maxRowTags)]
	return shown, len(tags) - len(shown)
}
