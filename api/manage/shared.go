package manage

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

func sharedRequest(r *http.Request) (gallery.SharedRef, resource.SharedQuery) {
	name, _ := gallery.ParseSharedName(r.PathValue("g"))
	return gallery.SharedRef{Gallery: name, Image: r.PathValue("i"), Version: r.PathValue("v")},
		resource.SharedQuery{Region: gallery.NormalizeRegion(r.URL.Query().Get("region"))}
}

// orShared wraps a read route, so that it returns the consumer's view if the path names a shared gallery.
func (h *handler) orShared(pattern string, next answer) answer {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		ctx := r.Context()
		if !resource.IsSharedRoute(ctx) {
			return next(w, r)
		}
		switch ref, q := sharedRequest(r); pattern {
		case galleryPath + "/images":
			images, err := h.s.Sharing.SharedImages(ctx, ref, q)
			return list(each(images, toSharedImage)), err
		case imagePath:
			image, err := h.s.Sharing.SharedImage(ctx, ref, q)
			return toSharedImage(image), err
		case imagePath + "/versions":
			versions, err := h.s.Sharing.SharedVersions(ctx, ref, q)
			return list(each(versions, toSharedVersion)), err
		case versionPath:
			if ref.Latest() {
				q.Region = cmp.Or(q.Region, resource.CallerOf(ctx).Region)
			}
			version, err := h.s.Sharing.SharedVersion(ctx, ref, q)
			return toSharedVersion(version), err
		}
		return next(w, r)
	}
}

// catalog lists each image that is shared with the caller and has a latest version.
func (h *handler) catalog(_ http.ResponseWriter, r *http.Request) (any, error) {
	ctx, kind := r.Context(), gallery.SharedKind(r.PathValue("kind"))
	if kind != gallery.SharedDirect && kind != gallery.SharedCommunity {
		return nil, &gallery.Error{Kind: gallery.ErrNotFound, Resource: r.URL.Path, Message: "the catalogs are shared and community"}
	}
	_, q := sharedRequest(r)
	galleries, err := h.s.Sharing.SharedGalleries(ctx, kind, q)
	if err != nil {
		return nil, err
	}
	var out []v1.CatalogImage
	for _, g := range galleries {
		images, err := h.s.Sharing.SharedImages(ctx, gallery.SharedRef{Gallery: g.Name}, q)
		if err != nil && !errors.Is(err, gallery.ErrNotFound) { // it may have been unshared just now
			return nil, err
		}
		for _, image := range images {
			latest, err := h.s.Sharing.SharedVersion(ctx, image.Ref, q)
			if errors.Is(err, gallery.ErrNotFound) {
				continue
			} else if err != nil {
				return nil, err
			}
			out = append(out, v1.CatalogImage{Image: toSharedImage(image), Latest: toSharedVersion(latest),
				PublisherURI: g.Community.PublisherURI, PublisherContact: g.Community.PublisherContact, EULA: g.Community.EULA})
		}
	}
	return list(out), nil
}

func toSharedImage(i resource.SharedImage) v1.Image {
	d := i.Definition
	return v1.Image{Gallery: i.Ref.Gallery.String(), Name: i.Ref.Image, ID: i.Ref.ID(), OSType: d.OSType, OSState: d.OSState,
		Publisher: d.Identifier.Publisher, Offer: d.Identifier.Offer, SKU: d.Identifier.SKU,
		HyperVGeneration: d.HyperVGeneration, Architecture: d.Architecture, EndOfLife: timeOrNil(d.EndOfLife)}
}

func toSharedVersion(v resource.SharedVersion) v1.Version {
	return v1.Version{Gallery: v.Ref.Gallery.String(), Image: v.Ref.Image, Name: v.Ref.Version, ID: v.Ref.ID(),
		State: string(gallery.AggregatedCompleted), Published: v.Published, EndOfLife: timeOrNil(v.EndOfLife),
		ExcludeFromLatest: v.ExcludeFromLatest,
		TargetRegions:     each(v.Regions, func(r gallery.RegionName) v1.TargetRegion { return v1.TargetRegion{Name: string(r)} }),
		Disks: each(v.Disks, func(d resource.SharedDisk) v1.Disk {
			return v1.Disk{LUN: d.LUN, Size: d.Size, Data: d.Data, Root: d.Root, SHA256: d.SHA256}
		})}
}

func timeOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}
