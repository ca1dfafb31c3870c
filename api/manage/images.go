package manage

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"loggia/api/authz"
	"loggia/api/resource"
	v1 "loggia/api/v1"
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

// ListImages serves GET /v1/galleries/{g}/images.
func (h *Handler) ListImages(r *http.Request) (out v1.List[v1.Image], err error) {
	if ref, q, shared := sharedRequest(r); shared {
		all, err := h.s.Sharing.SharedImages(r.Context(), ref, q)
		return list(each(all, toSharedImage)), err
	}
	return h.listDefinitions(r, gallery.ArtifactImage)
}

// ListApplications serves GET /v1/galleries/{g}/applications.
func (h *Handler) ListApplications(r *http.Request) (v1.List[v1.Image], error) {
	return h.listDefinitions(r, gallery.ArtifactApplication)
}

func (h *Handler) listDefinitions(r *http.Request, kind gallery.ArtifactKind) (out v1.List[v1.Image], err error) {
	ref, err := galleryRef(r)
	if err != nil {
		return out, err
	}
	var all []gallery.Image
	if _, err = h.s.Galleries.Gallery(r.Context(), ref); err == nil {
		all, err = h.s.Galleries.Images(r.Context(), ref, kind)
	}
	all, err = authz.Readable(r.Context(), all, err, func(i gallery.Image) string { return i.Scope() })
	return list(each(all, toImage)), err
}

// GetImage serves GET /v1/galleries/{g}/images/{i}.
func (h *Handler) GetImage(r *http.Request) (v1.Image, error) {
	if ref, q, shared := sharedRequest(r); shared {
		image, err := h.s.Sharing.SharedImage(r.Context(), ref, q)
		return toSharedImage(image), err
	}
	return get(r, imageRef, h.s.Galleries.Image, toImage)
}

// PutImage serves PUT /v1/galleries/{g}/images/{i}.
func (h *Handler) PutImage(r *http.Request, in v1.Image) (v1.Image, error) {
	return update(r, imageRef, h.s.Galleries.UpdateImage, with(replaceImage, in), toImage)
}

// PatchImage serves PATCH /v1/galleries/{g}/images/{i}.
func (h *Handler) PatchImage(r *http.Request, in v1.ImagePatch) (v1.Image, error) {
	return update(r, imageRef, h.s.Galleries.UpdateImage, with(patchImage, in), toImage)
}

// DeleteImage serves DELETE /v1/galleries/{g}/images/{i}.
func (h *Handler) DeleteImage(r *http.Request) error {
	return remove(r, imageRef, h.s.Galleries.DeleteImage)
}

func imageRef(r *http.Request) (gallery.ImageRef, error) {
	return gallery.ParseImageRef(resource.ScopeOf(r.Context()).Subscription, r.PathValue("g")+"/"+r.PathValue("i"))
}

func toImage(i gallery.Image) v1.Image {
	out := v1.Image{
		Gallery:          string(i.Ref.Gallery),
		Name:             artifactName(i.Ref),
		ID:               i.Scope(),
		Location:         string(i.Location),
		OSType:           i.OSType,
		OSState:          i.OSState,
		Publisher:        i.Identifier.Publisher,
		Offer:            i.Identifier.Offer,
		SKU:              i.Identifier.SKU,
		HyperVGeneration: i.HyperVGeneration,
		Architecture:     i.Architecture,
		Description:      i.Description,
		Tags:             i.Tags,
		Created:          i.Created,
		Updated:          i.Updated,
		ETag:             etag(i.ETag),
		Provisional:      i.Provisional,
	}
	if !i.EndOfLife.IsZero() {
		out.EndOfLife = &i.EndOfLife
	}
	showDefaults(i, &out)
	showProperties(i, &out)
	return out
}

// replaceImage resets omitted mutable fields and keeps omitted immutable ones, defaults and properties.
func replaceImage(i *gallery.Image, in v1.Image) error {
	i.Location = cmp.Or(gallery.RegionName(in.Location), i.Location)
	i.OSType = cmp.Or(osType(in.OSType), i.OSType)
	i.OSState = cmp.Or(osState(in.OSState), i.OSState)
	i.Identifier = cmp.Or(gallery.Identifier{Publisher: in.Publisher, Offer: in.Offer, SKU: in.SKU}, i.Identifier)
	i.HyperVGeneration = cmp.Or(generation(in.HyperVGeneration), i.HyperVGeneration)
	i.Architecture = cmp.Or(architecture(in.Architecture), i.Architecture)
	i.EndOfLife = time.Time{}
	i.Provisional = in.Provisional && i.ETag == 0

	patch := v1.ImagePatch{
		Description:          &in.Description,
		EndOfLife:            in.EndOfLife,
		Tags:                 &in.Tags,
		DefaultEncryptionSet: in.DefaultEncryptionSet,
		RequireEncryption:    in.RequireEncryption,
		AllowUpdateImage:     in.AllowUpdateImage,
		Recommended:          in.Recommended,
		PurchasePlan:         in.PurchasePlan,
		EULA:                 in.EULA,
		PrivacyStatementURI:  in.PrivacyStatementURI,
		ReleaseNoteURI:       in.ReleaseNoteURI,
	}

	if in.Features != nil {
		patch.Features = &in.Features
	}
	if in.DisallowedDiskTypes != nil {
		patch.DisallowedDiskTypes = &in.DisallowedDiskTypes
	}
	if in.DefaultRegions != nil {
		patch.DefaultRegions = &in.DefaultRegions
	}
	return patchImage(i, patch)
}

func patchImage(i *gallery.Image, p v1.ImagePatch) error {
	assign(&i.Description, p.Description)
	assign(&i.EndOfLife, p.EndOfLife)
	assign(&i.Tags, p.Tags)
	assign(&i.Location, (*gallery.RegionName)(p.Location))
	assignChoice(&i.OSType, p.OSType, osType)
	assignChoice(&i.OSState, p.OSState, osState)
	assign(&i.Identifier.Publisher, p.Publisher)
	assign(&i.Identifier.Offer, p.Offer)
	assign(&i.Identifier.SKU, p.SKU)
	assignChoice(&i.HyperVGeneration, p.HyperVGeneration, generation)
	assignChoice(&i.Architecture, p.Architecture, architecture)
	if p.OSType != nil || p.HyperVGeneration != nil || p.Architecture != nil {
		i.Provisional = false
	}
	patchProperties(i, p)
	return patchDefaults(i, p)
}

func showDefaults(i gallery.Image, out *v1.Image) {
	for _, r := range i.Defaults.Regions {
		out.DefaultRegions = append(out.DefaultRegions,
			v1.TargetRegion{Name: string(r.Region), ReplicaCount: r.ReplicaCount, StorageClass: string(r.StorageClass)})
	}
	if set := i.Defaults.EncryptionSet; set != nil {
		out.DefaultEncryptionSet = new(set.Scope())
	}
	if i.RequireEncryption {
		out.RequireEncryption = new(true)
	}
}

func patchDefaults(i *gallery.Image, p v1.ImagePatch) error {
	assign(&i.RequireEncryption, p.RequireEncryption)
	if p.DefaultRegions != nil {
		i.Defaults.Regions = nil
		for n, t := range *p.DefaultRegions {
			if t.Priority != "" || t.ExcludeFromLatest != nil {
				return &gallery.Error{
					Kind:    gallery.ErrInvalid,
					Field:   fmt.Sprintf("defaultRegions[%d]", n),
					Message: "can have only a name, a replica count and a storage class",
				}
			}
			i.Defaults.Regions = append(i.Defaults.Regions, gallery.DefaultRegion{
				Region:       gallery.NormalizeRegion(t.Name),
				ReplicaCount: t.ReplicaCount,
				StorageClass: storageClass(t.StorageClass),
			})
		}
	}

	switch id := p.DefaultEncryptionSet; {
	case id == nil:
	case *id == "":
		i.Defaults.EncryptionSet = nil
	default:
		set, err := gallery.ParseEncryptionSetID("defaultEncryptionSet", *id)
		i.Defaults.EncryptionSet = &set
		return err
	}
	return nil
}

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
	out.EULA = nilIfZero(i.EULA)
	out.PrivacyStatementURI = nilIfZero(i.PrivacyURI)
	out.ReleaseNoteURI = nilIfZero(i.ReleaseNoteURI)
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
