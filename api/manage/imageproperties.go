package manage

import (
	"loggia/api/v1"
	"loggia/gallery"
)

// showProperties adds the descriptive properties of a definition that are set.
func showProperties(i gallery.Image, out *v1.Image) {
	for _, f := range i.Features {
		out.Features = append(out.Features, v1.Feature(f))
	}
	if len(i.DisallowedTypes) > 0 {
		out.DisallowedDiskTypes = i.DisallowedTypes
	}
	out.AllowUpdateImage = nilIfZero(i.AllowUpdate)
	out.Recommended = nilIfZero(v1.Recommended{VCPUs: v1.Bounds(i.Recommended.VCPUs), Memory: v1.Bounds(i.Recommended.Memory)})
	out.PurchasePlan = nilIfZero(v1.PurchasePlan(i.PurchasePlan))
	out.EULA, out.PrivacyStatementURI, out.ReleaseNoteURI = nilIfZero(i.EULA), nilIfZero(i.PrivacyURI), nilIfZero(i.ReleaseNoteURI)
}

func patchProperties(i *gallery.Image, p v1.ImagePatch) {
	if p.Features != nil {
		i.Features = each(*p.Features, func(f v1.Feature) gallery.Feature { return gallery.Feature(f) })
	}
	if r := p.Recommended; r != nil {
		i.Recommended = gallery.Recommended{VCPUs: gallery.Bounds(r.VCPUs), Memory: gallery.Bounds(r.Memory)}
	}
	assign(&i.AllowUpdate, p.AllowUpdateImage)
	assign(&i.DisallowedTypes, p.DisallowedDiskTypes)
	assign(&i.PurchasePlan, (*gallery.PurchasePlan)(p.PurchasePlan))
	assign(&i.EULA, p.EULA)
	assign(&i.PrivacyURI, p.PrivacyStatementURI)
	assign(&i.ReleaseNoteURI, p.ReleaseNoteURI)
}

func nilIfZero[T comparable](value T) *T {
	if value == *new(T) {
		return nil
	}
	return &value
}
