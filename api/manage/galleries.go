package manage

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// GalleryService is what the gallery routes need.
type GalleryService interface {
	Galleries(context.Context, gallery.SubscriptionID) ([]gallery.Gallery, error)
	Gallery(context.Context, gallery.GalleryRef) (gallery.Gallery, error)
	UpdateGallery(context.Context, gallery.GalleryRef, resource.Write, resource.Change[gallery.Gallery]) (gallery.Gallery, error)
	DeleteGallery(context.Context, gallery.GalleryRef, resource.Write) error
}

const galleryPath = "/v1/galleries/{g}"

func (h *handler) galleries() {
	h.read("/v1/galleries", func(_ http.ResponseWriter, r *http.Request) (any, error) {
		scope := resource.ScopeOf(r.Context())
		all, err := h.s.Galleries.Galleries(r.Context(), scope.Subscription)
		all = slices.DeleteFunc(all, func(g gallery.Gallery) bool {
			return scope.Group != "" && !strings.EqualFold(g.ResourceGroup, string(scope.Group))
		})
		return list(each(all, toGallery)), err
	})
	e := endpoint[gallery.GalleryRef, gallery.Gallery, gallery.Gallery]{ref: galleryRef, update: h.s.Galleries.UpdateGallery,
		encode: func(g gallery.Gallery) (any, uint64) { return toGallery(g), g.ETag }}
	h.read(galleryPath, e.get(h.s.Galleries.Gallery))
	h.write("PUT", galleryPath, updating(e, replaceGallery))
	h.write("PATCH", galleryPath, updating(e, patchGallery))
	h.write("DELETE", galleryPath, e.delete(h.s.Galleries.DeleteGallery))
}

func galleryRef(r *http.Request) (gallery.GalleryRef, error) {
	name, err := gallery.ParseGalleryName(r.PathValue("g"))
	return resource.ScopeOf(r.Context()).Gallery(string(name)), err
}

func toGallery(g gallery.Gallery) v1.Gallery {
	return withSoftDelete(g.SoftDeletePolicy(), v1.Gallery{Name: string(g.Ref.Gallery), ID: g.Scope(), Location: string(g.Location), Description: g.Description,
		Tags: g.Tags, MaxStale: g.MaxStale.Seconds(), Created: g.Created, Updated: g.Updated, ETag: etag(g.ETag)})
}

func replaceGallery(g *gallery.Gallery, in v1.Gallery) error {
	g.Location = cmp.Or(gallery.RegionName(in.Location), g.Location)
	patchSoftDelete(g, in.SoftDelete, in.SoftDeleteDays)
	return patchGallery(g, v1.GalleryPatch{Description: &in.Description, MaxStale: &in.MaxStale, Tags: &in.Tags})
}

func patchGallery(g *gallery.Gallery, p v1.GalleryPatch) error {
	assign(&g.Description, p.Description)
	assign(&g.Location, (*gallery.RegionName)(p.Location))
	assign(&g.Tags, p.Tags)
	patchSoftDelete(g, p.SoftDelete, p.SoftDeleteDays)
	if p.MaxStale != nil {
		g.MaxStale = time.Duration(*p.MaxStale * float64(time.Second))
	}
	return nil
}
