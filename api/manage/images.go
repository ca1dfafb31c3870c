package manage

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// ImageService is what the routes of image and application definitions need.
type ImageService interface {
	Gallery(context.Context, gallery.GalleryRef) (gallery.Gallery, error)
	Images(context.Context, gallery.GalleryRef, gallery.ArtifactKind) ([]gallery.Image, error)
	Image(context.Context, gallery.ImageRef) (gallery.Image, error)
	UpdateImage(context.Context, gallery.ImageRef, resource.Write, resource.Change[gallery.Image]) (gallery.Image, error)
	DeleteImage(context.Context, gallery.ImageRef, resource.Write) error
}

const imagePath = galleryPath + "/images/{i}"

func (h *handler) images() {
	h.read(galleryPath+"/images", func(_ http.ResponseWriter, r *http.Request) (any, error) {
		ref, err := galleryRef(r)
		if err != nil {
			return nil, err
		}
		if _, err := h.s.Galleries.Gallery(r.Context(), ref); err != nil {
			return nil, err
		}
		all, err := h.s.Galleries.Images(r.Context(), ref, gallery.ArtifactImage)
		return list(each(all, toImage)), err
	})
	e := endpoint[gallery.ImageRef, gallery.Image, gallery.Image]{ref: imageRef, update: h.s.Galleries.UpdateImage,
		encode: func(i gallery.Image) (any, uint64) { return toImage(i), i.ETag }}
	h.read(imagePath, e.get(h.s.Galleries.Image))
	h.write("PUT", imagePath, updating(e, replaceImage))
	h.write("PATCH", imagePath, updating(e, patchImage))
	h.write("DELETE", imagePath, e.delete(h.s.Galleries.DeleteImage))
}

func imageRef(r *http.Request) (gallery.ImageRef, error) {
	return gallery.ParseImageRef(resource.ScopeOf(r.Context()).Subscription, r.PathValue("g")+"/"+r.PathValue("i"))
}

func toImage(i gallery.Image) v1.Image {
	out := v1.Image{Gallery: string(i.Ref.Gallery), Name: artifactName(i.Ref), ID: i.Scope(), Location: string(i.Location),
		OSType: i.OSType, OSState: i.OSState, Publisher: i.Identifier.Publisher, Offer: i.Identifier.Offer, SKU: i.Identifier.SKU,
		HyperVGeneration: i.HyperVGeneration, Architecture: i.Architecture, Description: i.Description,
		Tags: i.Tags, Created: i.Created, Updated: i.Updated, ETag: etag(i.ETag)}
	if !i.EndOfLife.IsZero() {
		out.EndOfLife = &i.EndOfLife
	}
	return out
}

// replaceImage resets omitted mutable fields and keeps omitted immutable ones.
func replaceImage(i *gallery.Image, in v1.Image) error {
	i.Location = cmp.Or(gallery.RegionName(in.Location), i.Location)
	i.OSType = cmp.Or(in.OSType, i.OSType)
	i.OSState = cmp.Or(in.OSState, i.OSState)
	i.Identifier = cmp.Or(gallery.Identifier{Publisher: in.Publisher, Offer: in.Offer, SKU: in.SKU}, i.Identifier)
	i.HyperVGeneration = cmp.Or(in.HyperVGeneration, i.HyperVGeneration)
	i.Architecture = cmp.Or(in.Architecture, i.Architecture)
	i.EndOfLife = time.Time{}
	return patchImage(i, v1.ImagePatch{Description: &in.Description, EndOfLife: in.EndOfLife, Tags: &in.Tags})
}

func patchImage(i *gallery.Image, p v1.ImagePatch) error {
	assign(&i.Description, p.Description)
	assign(&i.EndOfLife, p.EndOfLife)
	assign(&i.Tags, p.Tags)
	assign(&i.Location, (*gallery.RegionName)(p.Location))
	assign(&i.OSType, p.OSType)
	assign(&i.OSState, p.OSState)
	assign(&i.Identifier.Publisher, p.Publisher)
	assign(&i.Identifier.Offer, p.Offer)
	assign(&i.Identifier.SKU, p.SKU)
	assign(&i.HyperVGeneration, p.HyperVGeneration)
	assign(&i.Architecture, p.Architecture)
	return nil
}
