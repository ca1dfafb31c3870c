package upload

import (
	"strings"

	"loggia/api/azure/armid"
	"loggia/fsm/state"
	"loggia/gallery"
)

// isGivenSet reports whether target is a version for which a publisher needs no role on set.
func isGivenSet(v *state.View, target string, set gallery.EncryptionSetRef) bool {
	id, _ := armid.ParseID(target) // an invalid one names no image
	ref, _ := gallery.ParseVersionRef(id.Subscription(), strings.Join(id.Names(), "/"))
	image := v.Image(ref.ImageRef)
	return image != nil && strings.EqualFold(image.Scope(), id.Parent().String()) && v.EncryptionSetIsGiven(ref, set)
}
