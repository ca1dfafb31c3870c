package service

import (
	"context"

	"loggia/api/resource"
	"loggia/fsm/state"
	"loggia/gallery"
)

// SharedGalleries lists the galleries of one kind that are shared with the caller, by lower-case name.
func (s *Sharing) SharedGalleries(ctx context.Context, kind gallery.SharedKind, q resource.SharedQuery) ([]resource.SharedGallery, error) {
	v := s.o.State.View()
	var out []resource.SharedGallery
	for _, g := range v.SharedGalleries(kind) {
		view, ok := s.consumerView(ctx, v, g, q.Subscription)
		if ok && g.Fresh(s.o.Reads.Age()) == nil && galleryOfferedIn(v, g, q.Region) {
			out = append(out, view)
		}
	}
	return out, checkRegionExists(v, q.Region)
}

// SharedGallery returns one gallery that is shared with the caller.
func (s *Sharing) SharedGallery(ctx context.Context, ref gallery.SharedRef, q resource.SharedQuery) (resource.SharedGallery, error) {
	v := s.o.State.View()
	g, view, err := s.sharedGallery(ctx, v, ref, q)
	if err == nil && !galleryOfferedIn(v, g, q.Region) {
		err = notShared(ref)
	}
	return view, err
}

// SharedImages lists the image definitions of a shared gallery, by lower-case name.
func (s *Sharing) SharedImages(ctx context.Context, ref gallery.SharedRef, q resource.SharedQuery) ([]resource.SharedImage, error) {
	v := s.o.State.View()
	g, _, err := s.sharedGallery(ctx, v, ref, q)
	if err != nil {
		return nil, err
	}
	var out []resource.SharedImage
	for _, image := range v.Images(g.Ref) {
		if imageOfferedIn(v, image, q.Region) {
			out = append(out, publicImage(v, image))
		}
	}
	return out, nil
}

// SharedImage returns one image definition of a shared gallery.
func (s *Sharing) SharedImage(ctx context.Context, ref gallery.SharedRef, q resource.SharedQuery) (resource.SharedImage, error) {
	v := s.o.State.View()
	image, err := s.sharedImage(ctx, v, ref, q)
	if err != nil {
		return resource.SharedImage{}, err
	}
	if !imageOfferedIn(v, image, q.Region) {
		return resource.SharedImage{}, notShared(ref)
	}
	return publicImage(v, image), nil
}

// SharedVersions lists the versions of a shared image in numeric order.
func (s *Sharing) SharedVersions(ctx context.Context, ref gallery.SharedRef, q resource.SharedQuery) ([]resource.SharedVersion, error) {
	v := s.o.State.View()
	image, err := s.sharedImage(ctx, v, ref, q)
	if err != nil {
		return nil, err
	}
	var out []resource.SharedVersion
	aliases := v.Aliases(image.Ref, state.Consumer)
	for _, row := range v.Versions(image.Ref) {
		if offeredIn(v, row, q.Region) {
			out = append(out, publicVersion(v, row, q.Region, aliases(row)))
		}
	}
	return out, nil
}

// SharedVersion returns one version of a shared image, which may be named by "latest" or a channel.
func (s *Sharing) SharedVersion(ctx context.Context, ref gallery.SharedRef, q resource.SharedQuery) (resource.SharedVersion, error) {
	v := s.o.State.View()
	row, err := s.sharedMetadata(ctx, v, ref, q)
	if err != nil {
		return resource.SharedVersion{}, err
	}
	return publicVersion(v, row, q.Region, v.Aliases(row.Ref.ImageRef, state.Consumer)(row)), nil
}

func publicRef(v *state.View, image gallery.ImageRef, version string) gallery.SharedRef {
	name, _ := v.Gallery(image.GalleryRef).SharedName()
	return gallery.SharedRef{Gallery: name, Image: string(image.Image), Version: version}
}

func publicImage(v *state.View, i *gallery.Image) resource.SharedImage {
	return resource.SharedImage{Ref: publicRef(v, i.Ref, ""), Definition: gallery.Image{
		OSType: i.OSType, OSState: i.OSState, Identifier: i.Identifier, HyperVGeneration: i.HyperVGeneration,
		Architecture: i.Architecture, Features: i.Features, Recommended: i.Recommended, DisallowedTypes: i.DisallowedTypes,
		PurchasePlan: i.PurchasePlan, EULA: i.EULA, PrivacyURI: i.PrivacyURI, EndOfLife: i.EndOfLife,
	}}
}

func publicVersion(v *state.View, row *gallery.ImageVersion, region gallery.RegionName, aliases []gallery.Alias) resource.SharedVersion {
	out := resource.SharedVersion{Ref: publicRef(v, row.Ref.ImageRef, row.Ref.Version.String()), Number: row.Ref.Version,
		Published: row.Created, EndOfLife: row.Publishing.EndOfLife, Regions: v.OfferedRegions(row),
		ExcludeFromLatest: row.Publishing.ExcludedFromLatest(region), Aliases: aliases, RevocationUndone: state.RevocationUndone(v, row.Ref)}
	for _, d := range row.Disks {
		disk := resource.SharedDisk{LUN: d.LUN, HostCaching: d.HostCaching, Size: d.SizeBytes}
		if content := v.Disk(d.Disk); content != nil {
			disk.Data, disk.Root = content.Data, content.Root.String()
			if !content.FlatSHA256.IsZero() {
				disk.SHA256 = content.FlatSHA256.String()
			}
		}
		out.Disks = append(out.Disks, disk)
	}
	return out
}
