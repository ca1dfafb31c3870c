package manage

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"loggia/api/authz"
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

func (h *Handler) ListGalleries(r *http.Request) (v1.List[v1.Gallery], error) {
	scope := resource.ScopeOf(r.Context())
	all, err := h.s.Galleries.Galleries(r.Context(), scope.Subscription)
	all = slices.DeleteFunc(all, func(g gallery.Gallery) bool {
		return scope.Group != "" && !strings.EqualFold(g.ResourceGroup, string(scope.Group))
	})
	all, err = authz.Readable(r.Context(), all, err, func(g gallery.Gallery) string { return g.Scope() })
	return list(each(all, toGallery)), err
}

// GetGallery serves GET /v1/galleries/{g}.
func (h *Handler) GetGallery(r *http.Request) (v1.Gallery, error) {
	return get(r, galleryRef, h.s.Galleries.Gallery, toGallery)
}

// PutGallery serves PUT /v1/galleries/{g}.
func (h *Handler) PutGallery(r *http.Request, in v1.Gallery) (v1.Gallery, error) {
	return update(r, galleryRef, h.s.Galleries.UpdateGallery, with(replaceGallery, in), toGallery)
}

// PatchGallery serves PATCH /v1/galleries/{g}.
func (h *Handler) PatchGallery(r *http.Request, in v1.GalleryPatch) (v1.Gallery, error) {
	return update(r, galleryRef, h.s.Galleries.UpdateGallery, with(patchGallery, in), toGallery)
}

// DeleteGallery serves DELETE /v1/galleries/{g}.
func (h *Handler) DeleteGallery(r *http.Request) error {
	return remove(r, galleryRef, h.s.Galleries.DeleteGallery)
}

func galleryRef(r *http.Request) (gallery.GalleryRef, error) {
	name, err := gallery.ParseGalleryName(r.PathValue("g"))
	return resource.ScopeOf(r.Context()).Gallery(string(name)), err
}

func toGallery(g gallery.Gallery) v1.Gallery {
	return withSoftDelete(g.SoftDeletePolicy(), v1.Gallery{
		Name:        string(g.Ref.Gallery),
		ID:          g.Scope(),
		Location:    string(g.Location),
		Description: g.Description,
		Tags:        g.Tags,
		MaxStale:    g.MaxStale.Seconds(),
		Created:     g.Created,
		Updated:     g.Updated,
		ETag:        etag(g.ETag),
	})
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
