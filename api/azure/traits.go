package azure

import (
	"errors"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/gallery"
)

const generationWarning = "The source has the generation V1, which the Azure CLI sends by default, but the image definition has V2. " +
	"The version will boot with UEFI. If the disk needs BIOS, use a definition with the generation V1."

// checkTraits refuses an OS disk that is known to differ from what the definition of the new version promises, and
// warns of one that may.
func (h *handler) checkTraits(r *request, v *gallery.ImageVersion, src resource.Source, id, at string) error {
	image, err := h.o.Services.Galleries.Image(r.Context(), v.Ref.ImageRef)
	if errors.Is(err, gallery.ErrNotFound) { // a dry run needs no parent
		return nil
	}
	if err != nil {
		return err
	}
	if name, has, needs := src.Known.Contradiction(resource.TraitsOf(&image)); name != "" {
		return fault.At(fault.Conflict, at,
			"The source '%s' has the %s %s, but the image definition '%s' has %s. Use a definition with the %s %s.",
			id, name, has, image.Ref.Image, needs, name, has)
	}
	if src.Generation == gallery.GenerationV1 && image.HyperVGeneration == gallery.GenerationV2 {
		r.warning = generationWarning
	}
	return nil
}

// keepStated is keep for a snapshot row, and must run before the row changes. The tree of an update also has the OS type
// and generation that the row inherited or got by default. Storing them would make them look as if a client had stated them.
func keepStated(s *gallery.Snapshot, tree schema.Tree) []byte {
	wire := keep(tree)
	if s.ETag == 0 {
		return wire
	}
	stored := members(kept(s.Wire), "properties")
	updated := kept(wire)
	for name, value := range map[string]string{"osType": s.OSType, "hyperVGeneration": s.HyperVGeneration} {
		if p := members(updated, "properties"); stored[name] == nil && text(p, name) == value {
			delete(p, name)
		}
	}
	return keep(updated)
}
