package resource

import (
	"context"
	"time"

	"loggia/gallery"
)

// The Shared types are everything that consumers may know. They hold no private ids, tags, sources or authors.

// SharedQuery says through which region and subscription a consumer looks at shared galleries.
type SharedQuery struct {
	Region gallery.RegionName // empty for all regions
	// Subscription selects what is shared directly with it or its tenant. Empty means any of the caller's.
	Subscription gallery.SubscriptionID
	// Listing resolves "latest" for a catalog, which stays readable while downloads are held.
	Listing bool
}

// SharedGallery is a gallery as consumers see it.
type SharedGallery struct {
	Name      gallery.SharedName
	Community gallery.CommunityInfo
	// ToSubscription and ToTenant say how a directly shared gallery reaches the caller.
	ToSubscription, ToTenant bool
}

// SharedImage is an image definition as consumers see it.
type SharedImage struct {
	Ref        gallery.SharedRef
	Definition gallery.Image // only its public fields are set
}

// SharedVersion is an image version as consumers see it.
type SharedVersion struct {
	Ref                  gallery.SharedRef
	Number               gallery.Version
	Published, EndOfLife time.Time
	ExcludeFromLatest    bool
	Regions              []gallery.RegionName // that have a complete replica
	Disks                []SharedDisk
	Aliases              []gallery.Alias // that resolve to the version for consumers
	RevocationUndone     uint64
}

type SharedDisk struct {
	LUN          int
	HostCaching  string
	Size, Data   int64
	Root, SHA256 string
}

type sharedRouteKey struct{}

// WithSharedRoute marks a request whose route is open to consumers and whose path names a shared gallery.
func WithSharedRoute(ctx context.Context) context.Context {
	return context.WithValue(ctx, sharedRouteKey{}, true)
}

// IsSharedRoute reports whether WithSharedRoute marked the request.
func IsSharedRoute(ctx context.Context) bool { return ctx.Value(sharedRouteKey{}) != nil }

// SharedReader is the consumer side of sharing. What is not shared with the caller is gallery.ErrNotFound.
type SharedReader interface {
	SharedGalleries(context.Context, gallery.SharedKind, SharedQuery) ([]SharedGallery, error)
	SharedGallery(context.Context, gallery.SharedRef, SharedQuery) (SharedGallery, error)
	SharedImages(context.Context, gallery.SharedRef, SharedQuery) ([]SharedImage, error)
	SharedImage(context.Context, gallery.SharedRef, SharedQuery) (SharedImage, error)
	SharedVersions(context.Context, gallery.SharedRef, SharedQuery) ([]SharedVersion, error)
	SharedVersion(context.Context, gallery.SharedRef, SharedQuery) (SharedVersion, error)
}
