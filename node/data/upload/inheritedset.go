package upload

import (
	"strings"

	"loggia/api/azure/armid"
	"loggia/fsm/state"
	"loggia/gallery"
)

// isInheritedSet reports whether target is a failed import whose successor keeps set. That needs no right on the set.
func isInheritedSet(v *state.View, target string, set gallery.EncryptionSetRef) bool {
	id, _ := armid.ParseID(target) // an invalid one names no version
	ref, _ := gallery.ParseVersionRef(id.Subscription(), strings.Join(id.Names(), "/"))
	failed := v.Version(ref)
	return state.ReplaceableImport(v, failed) && strings.EqualFold(failed.Scope(), target) &&
		strings.EqualFold(failed.EncryptionSetID(gallery.LUNOS), set.Scope())
}
