package upload

import (
	"slices"
	"strings"

	"loggia/fsm/state"
	"loggia/gallery"
)

// noStoreError explains why none of this node's stores can take an upload.
func (u *Uploads) noStoreError(v *state.View) error {
	var causes []string
	for name, fault := range u.o.StoreFaults() {
		causes = append(causes, "store "+name+" is not in service: "+fault)
	}
	for _, s := range v.Stores(u.o.Region) {
		switch {
		case !u.o.Repos.Has(s.ID):
		case s.Class != gallery.ClassStandard:
			causes = append(causes, "store "+s.Name+" has class "+string(s.Class))
		case s.Draining:
			causes = append(causes, "store "+s.Name+" is draining")
		}
	}
	if len(causes) == 0 {
		causes = []string{"none is configured, or it was removed; add one with --store-path or under stores in the server's configuration"}
	}
	slices.Sort(causes)
	return &gallery.Error{Kind: gallery.ErrUnavailable, Op: "publish",
		Message: "this node has no usable standard store: " + strings.Join(causes, "; ")}
}
