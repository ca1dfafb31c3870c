package manage

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// sharedRequest reads the path as a consumer's reference, and reports whether it names a shared gallery.
func sharedRequest(r *http.Request) (gallery.SharedRef, resource.SharedQuery, bool) {
	name, _ := gallery.ParseSharedName(r.PathValue("g"))
	return gallery.SharedRef{Gallery: name, Image: r.PathValue("i"), Version: r.PathValue("v")},
		resource.SharedQuery{Region: gallery.NormalizeRegion(r.URL.Query().Get("region"))},
		resource.IsSharedRoute(r.Context())
}

// ListCatalog lists each image that is shared with the caller and released as latest or through a channel.
func (h *Handler) ListCatalog(r *http.Request) (out v1.List[v1.CatalogImage], err error) {
	ctx := r.Context()
	kind := gallery.SharedKind(r.PathValue("kind"))
	if kind != gallery.SharedDirect && kind != gallery.SharedCommunity {
		return out, &gallery.Error{Kind: gallery.ErrNotFound, Resource: r.URL.Path, Message: "the catalogs are shared and community"}
	}

	_, q, _ := sharedRequest(r)
	q.Listing = true
	galleries, err := h.s.Sharing.SharedGalleries(ctx, kind, q)
	if err != nil {
		return out, err
	}

	var all []v1.CatalogImage
	for _, g := range galleries {
		images, err := h.s.Sharing.SharedImages(ctx, gallery.SharedRef{Gallery: g.Name}, q)
		if err != nil && !errors.Is(err, gallery.ErrNotFound) { // it may have been unshared just now
			return out, err
		}
		for _, image := range images {
			latest, err := h.releasedVersion(ctx, image.Ref, q)
			if errors.Is(err, gallery.ErrNotFound) {
				continue
			} else if err != nil {
				return out, err
			}
			all = append(all, v1.CatalogImage{
				Image:            toSharedImage(image),
				Latest:           toSharedVersion(latest),
				PublisherURI:     g.Community.PublisherURI,
				PublisherContact: g.Community.PublisherContact,
				EULA:             g.Community.EULA,
			})
		}
	}
	return list(all), nil
}

// releasedVersion returns an image's latest version, or else the highest that a channel serves.
func (h *Handler) releasedVersion(ctx context.Context, ref gallery.SharedRef, q resource.SharedQuery) (resource.SharedVersion, error) {
	latest, noLatest := h.s.Sharing.SharedVersion(ctx, ref, q)
	if !errors.Is(noLatest, gallery.ErrNotFound) {
		return latest, noLatest
	}
	versions, err := h.s.Sharing.SharedVersions(ctx, ref, q)
	inRegion := func(a gallery.Alias) bool { return q.Region == "" || slices.Contains(a.Regions, q.Region) }
	for _, version := range slices.Backward(versions) {
		if slices.ContainsFunc(version.Aliases, inRegion) {
			return version, nil
		}
	}
	return latest, cmp.Or(err, noLatest)
}

func toSharedImage(i resource.SharedImage) v1.Image {
	d := i.Definition
	out := v1.Image{
		Gallery:          i.Ref.Gallery.String(),
		Name:             i.Ref.Image,
		ID:               i.Ref.ID(),
		OSType:           d.OSType,
		OSState:          d.OSState,
		Publisher:        d.Identifier.Publisher,
		Offer:            d.Identifier.Offer,
		SKU:              d.Identifier.SKU,
		HyperVGeneration: d.HyperVGeneration,
		Architecture:     d.Architecture,
		EndOfLife:        timeOrNil(d.EndOfLife),
	}
	showProperties(d, &out)
	return out
}

func toSharedVersion(v resource.SharedVersion) v1.Version {
	latestIn, channels := toAliases(v.Aliases)
	return v1.Version{
		Gallery:           v.Ref.Gallery.String(),
		Image:             v.Ref.Image,
		Name:              v.Ref.Version,
		ID:                v.Ref.ID(),
		State:             string(gallery.AggregatedCompleted),
		Published:         v.Published,
		EndOfLife:         timeOrNil(v.EndOfLife),
		ExcludeFromLatest: v.ExcludeFromLatest,
		LatestIn:          latestIn,
		Channels:          channels,
		RevocationUndone:  v.RevocationUndone,
		TargetRegions:     each(v.Regions, func(r gallery.RegionName) v1.TargetRegion { return v1.TargetRegion{Name: string(r)} }),
		Disks: each(v.Disks, func(d resource.SharedDisk) v1.Disk {
			return v1.Disk{LUN: d.LUN, Size: d.Size, Data: d.Data, Root: d.Root, SHA256: d.SHA256}
		}),
	}
}

func timeOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}
