package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/azure/armid"
	"loggia/api/resource"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Every read by a consumer goes through sharedGallery. Errors here name only what the consumer asked for.

const readSharedAction = "Microsoft.Compute/locations/sharedGalleries/images/versions/read"

func notShared(ref gallery.SharedRef) error {
	return &gallery.Error{Kind: gallery.ErrNotFound, Resource: ref.ID(), Message: "does not exist or is not shared with you"}
}

// consumerView returns a gallery as the caller sees it, and false if it is not shared with the caller.
// A subscription, if given, must be a recipient or belong to one.
func (s *Sharing) consumerView(ctx context.Context, v *state.View, g *gallery.Gallery,
	only gallery.SubscriptionID) (resource.SharedGallery, bool) {
	name, shared := g.SharedName()
	caller, authenticated := authn.From(ctx)
	member := func(sub *gallery.Subscription) bool {
		return sub != nil && (only == "" || only == sub.ID) && s.o.Access.AllowedWithin(ctx, sub, readSharedAction)
	}
	out := resource.SharedGallery{Name: name, Community: g.Sharing.Community}
	out.ToSubscription = slices.ContainsFunc(g.Sharing.Subscriptions, func(id gallery.SubscriptionID) bool {
		return member(v.Subscription(id))
	})
	out.ToTenant = slices.ContainsFunc(g.Sharing.Tenants, func(id gallery.TenantID) bool {
		if sub := v.Subscription(only); sub != nil && sub.Tenant != id {
			return false
		}
		return caller.Tenant == id || slices.ContainsFunc(v.Subscriptions(id), member)
	})
	return out, shared && authenticated && (g.Sharing.Public || out.ToSubscription || out.ToTenant)
}

func (s *Sharing) sharedGallery(ctx context.Context, v *state.View, ref gallery.SharedRef,
	q resource.SharedQuery) (*gallery.Gallery, resource.SharedGallery, error) {
	g := v.SharedGallery(ref.Gallery)
	if g == nil {
		return nil, resource.SharedGallery{}, notShared(ref)
	}
	view, ok := s.consumerView(ctx, v, g, q.Subscription)
	if caller, _ := authn.From(ctx); caller.Host != "" { // it reads its scope, and nothing else that its tenant may
		host := v.HostByID(caller.Host)
		ok = host != nil && v.HostReads(host, ref.Gallery.String(), gallery.ImageName(ref.Image))
	}
	if !ok {
		return nil, resource.SharedGallery{}, notShared(ref)
	}
	if g.Fresh(s.o.Reads.Age()) != nil {
		return nil, view, &gallery.Error{
			Kind:     gallery.ErrNoLeader,
			Resource: ref.ID(),
			Message:  "this region has been without a leader for longer than the publisher allows; try another region",
		}
	}
	return g, view, checkRegionExists(v, q.Region)
}

func checkRegionExists(v *state.View, region gallery.RegionName) error {
	if region != "" && v.Region(region) == nil {
		return errorf(gallery.ErrNotFound, "region %.80q does not exist", region)
	}
	return nil
}

func (s *Sharing) sharedImage(ctx context.Context, v *state.View, ref gallery.SharedRef,
	q resource.SharedQuery) (*gallery.Image, error) {
	g, _, err := s.sharedGallery(ctx, v, ref, q)
	if err != nil {
		return nil, err
	}
	name, err := gallery.ParseImageName(ref.Image) // also excludes @application
	if image := v.Image(gallery.ImageRef{GalleryRef: g.Ref, Image: name}); err == nil && image != nil {
		return image, nil
	}
	return nil, notShared(ref)
}

// sharedVersion is lookUpShared for a read of the version's bytes, which the download hold refuses.
func (s *Sharing) sharedVersion(ctx context.Context, v *state.View, ref gallery.SharedRef,
	q resource.SharedQuery) (*gallery.ImageVersion, error) {
	if err := v.CheckDownloads(); err != nil {
		return nil, err
	}
	return s.lookUpShared(ctx, v, ref, q)
}

// sharedMetadata is lookUpShared for uses that send no bytes. The download hold refuses only "latest" and channels.
func (s *Sharing) sharedMetadata(ctx context.Context, v *state.View, ref gallery.SharedRef,
	q resource.SharedQuery) (*gallery.ImageVersion, error) {
	if ref.Numbered() || q.Listing {
		return s.lookUpShared(ctx, v, ref, q)
	}
	return s.sharedVersion(ctx, v, ref, q)
}

// lookUpShared resolves a version, and ignores the download hold. A reference without a version means latest.
// The error for a version that is only missing in the region has the Field "region".
func (s *Sharing) lookUpShared(ctx context.Context, v *state.View, ref gallery.SharedRef,
	q resource.SharedQuery) (*gallery.ImageVersion, error) {
	image, err := s.sharedImage(ctx, v, ref, q)
	if err != nil {
		return nil, err
	}
	selector, err := gallery.ParseSelector(cmp.Or(ref.Version, "latest"))
	if err != nil {
		return nil, notShared(ref)
	}
	row, err := v.Resolve(image.Ref, selector, q.Region, state.Consumer)
	switch {
	case err != nil && (selector.Number == nil || errors.Is(err, gallery.ErrRevoked)):
		return nil, withResource(err, ref.ID())
	case err != nil || !offeredIn(v, row, ""):
		return nil, notShared(ref)
	case !offeredIn(v, row, q.Region):
		return nil, &gallery.Error{
			Kind:     gallery.ErrNotFound,
			Resource: ref.ID(),
			Field:    "region",
			Message:  fmt.Sprintf("the version is not available in %s; use one of %v", q.Region, v.OfferedRegions(row)),
		}
	}
	return row, nil
}

// offeredIn reports whether consumers can read a version in a region. Here and below, the empty region means any.
func offeredIn(v *state.View, row *gallery.ImageVersion, region gallery.RegionName) bool {
	return slices.ContainsFunc(v.OfferedRegions(row), func(r gallery.RegionName) bool { return region == "" || r == region })
}

// imageOfferedIn is true in a definition's home region and wherever it has a version.
func imageOfferedIn(v *state.View, image *gallery.Image, region gallery.RegionName) bool {
	return region == "" || image.Location == region ||
		slices.ContainsFunc(v.Versions(image.Ref), func(row *gallery.ImageVersion) bool { return offeredIn(v, row, region) })
}

func galleryOfferedIn(v *state.View, g *gallery.Gallery, region gallery.RegionName) bool {
	return region == "" || g.Location == region ||
		slices.ContainsFunc(v.Images(g.Ref), func(image *gallery.Image) bool { return imageOfferedIn(v, image, region) })
}

// SharedVersionByID resolves a /SharedGalleries or /CommunityGalleries id for the caller. The id of an image means
// its latest version in the region. The row is the publisher's and must not be shown to the caller.
func (s *Sharing) SharedVersionByID(ctx context.Context, id string, region gallery.RegionName) (*gallery.ImageVersion, error) {
	ref, ok := armid.ParseShared(id)
	if !ok || ref.Image == "" {
		return nil, errorf(gallery.ErrInvalid,
			"%.200q must have the form /SharedGalleries/NAME/Images/IMAGE[/Versions/VERSION] or /CommunityGalleries/...", id)
	}
	return s.sharedVersion(ctx, s.o.State.View(), ref, resource.SharedQuery{Region: region})
}

// sharedSource is Source for the id of a shared version, which must be available in the caller's region.
func (s *Sharing) sharedSource(ctx context.Context, into gallery.SubscriptionID, id string) (resource.Source, error) {
	row, err := s.SharedVersionByID(ctx, id, resource.CallerOf(ctx).NameRegion())
	if err != nil {
		return resource.Source{}, err
	}
	v := s.o.State.View()
	private, err := armid.ParseID(row.Scope())
	if err != nil {
		return resource.Source{}, err
	}
	source := versionSource(v, private)
	from := v.Subscription(row.Ref.Subscription)
	to := v.Subscription(into)
	if source == nil || from == nil || to == nil {
		return resource.Source{}, notFound("read source", id)
	}
	source.Foreign = from.Tenant != to.Tenant
	audit.Source(ctx, versionType, row.Scope())
	return *source, nil
}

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
	return resource.SharedImage{
		Ref: publicRef(v, i.Ref, ""),
		Definition: gallery.Image{
			OSType:           i.OSType,
			OSState:          i.OSState,
			Identifier:       i.Identifier,
			HyperVGeneration: i.HyperVGeneration,
			Architecture:     i.Architecture,
			Features:         i.Features,
			Recommended:      i.Recommended,
			DisallowedTypes:  i.DisallowedTypes,
			PurchasePlan:     i.PurchasePlan,
			EULA:             i.EULA,
			PrivacyURI:       i.PrivacyURI,
			EndOfLife:        i.EndOfLife,
		},
	}
}

func publicVersion(v *state.View, row *gallery.ImageVersion, region gallery.RegionName, aliases []gallery.Alias) resource.SharedVersion {
	out := resource.SharedVersion{
		Ref:               publicRef(v, row.Ref.ImageRef, row.Ref.Version.String()),
		Number:            row.Ref.Version,
		Published:         row.Created,
		EndOfLife:         row.Publishing.EndOfLife,
		Regions:           v.OfferedRegions(row),
		ExcludeFromLatest: v.ExcludedInEffect(row, region, state.Consumer),
		Aliases:           aliases,
		RevocationUndone:  v.RevocationUndone(row.Ref),
	}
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
