package upload

import (
	"context"
	"strings"

	"loggia/api/azure/armid"
	"loggia/fsm/state"
	"loggia/gallery"
)

// domainFor returns the domain of an upload: that of the encryption set with the ARM id setID, or the tenant's.
func (u *Uploads) domainFor(ctx context.Context, v *state.View, tenant gallery.TenantID, target, setID string) (gallery.Domain, error) {
	if setID == "" {
		return gallery.DomainOf(tenant), nil
	}
	ref, err := gallery.ParseEncryptionSetID("encryptionSet", setID)
	if err != nil {
		return "", err
	}
	if !strings.HasPrefix(target, ref.Subscription.Scope()+"/") {
		return "", &gallery.Error{Kind: gallery.ErrInvalid, Field: "encryptionSet",
			Message: "must be in the subscription of the version"}
	}
	if !isDefaultSet(v, target, ref) {
		if err := u.o.Allowed(ctx, gallery.EncryptionSetType+"/read", ref.Scope(), setID); err != nil {
			return "", err
		}
	}
	set := v.EncryptionSet(ref)
	if set == nil {
		return "", &gallery.Error{Kind: gallery.ErrNotFound, Resource: ref.String(), Message: "no such encryption set"}
	}
	return set.Domain, nil
}

// isDefaultSet reports whether target is a version of an image whose default is set.
func isDefaultSet(v *state.View, target string, set gallery.EncryptionSetRef) bool {
	id, _ := armid.ParseID(target) // an invalid one names no image
	ref, _ := gallery.ParseVersionRef(id.Subscription(), strings.Join(id.Names(), "/"))
	image := v.Image(ref.ImageRef)
	return image != nil && strings.EqualFold(image.Scope(), id.Parent().String()) && image.Defaults.UsesSet(set)
}
