package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindFeedCreate  Kind = 610
	KindFeedRotate  Kind = 611
	KindFeedDelete  Kind = 612
	KindFeedDigests Kind = 613
)

var feedDefs = []Def{
	declare[FeedCreate, gallery.Feed]("feed.create", feature.Feeds, byUser),
	declare[FeedRotate, gallery.Feed]("feed.rotate", feature.Feeds, byUser),
	declare[FeedDelete, noValue]("feed.delete", feature.Feeds, byUser),
	declare[FeedDigests, noValue]("feed.digests", feature.Feeds, byAnyNode),
}

// FeedCreate adds a feed. It fails with ErrConflict if the tenant has one of that name, and with ErrQuota above
// gallery.MaxFeedsPerGallery. Its result is the *gallery.Feed.
type FeedCreate struct {
	Feed gallery.Feed `cbor:"1,keyasint"` // apply sets Address, Created and CreatedBy
}

// FeedRotate replaces the secret of a private feed. Its result is the *gallery.Feed.
type FeedRotate struct {
	Gallery  gallery.GalleryRef `cbor:"1,keyasint"`
	Name     string             `cbor:"2,keyasint"`
	SecretID gallery.AccessID   `cbor:"3,keyasint"`
}

// FeedDelete removes a feed. It fails with ErrNotFound if the gallery has none of that name.
type FeedDelete struct {
	Gallery gallery.GalleryRef `cbor:"1,keyasint"`
	Name    string             `cbor:"2,keyasint"`
}

// FeedDigests reports the digests of a version, or a failure to compute them. Reports after the first complete one are
// ignored. It fails with ErrNotFound if the version was deleted or replaced.
type FeedDigests struct {
	Digests gallery.FeedDigests `cbor:"1,keyasint"` // apply sets Failures and Updated
}

func (*FeedCreate) Kind() Kind  { return KindFeedCreate }
func (*FeedRotate) Kind() Kind  { return KindFeedRotate }
func (*FeedDelete) Kind() Kind  { return KindFeedDelete }
func (*FeedDigests) Kind() Kind { return KindFeedDigests }

func (c *FeedCreate) Check() error { return c.Feed.Validate() }

func (c *FeedRotate) Check() error {
	if err := gallery.CheckFeedName(c.Name); err != nil {
		return err
	}
	return checkID("secretId", c.SecretID)
}

func (c *FeedDelete) Check() error { return gallery.CheckFeedName(c.Name) }

func (c *FeedDigests) Check() error { return c.Digests.Validate() }

func feedTarget(r Resolver, ref gallery.GalleryRef, name string) Target {
	return galleryTarget(r, ref, gallery.DefaultGroup).child("feeds", name)
}

func (c *FeedCreate) Action(r Resolver) Action {
	return feedTarget(r, c.Feed.Gallery, c.Feed.Name).write()
}

func (c *FeedRotate) Action(r Resolver) Action {
	return feedTarget(r, c.Gallery, c.Name).action("rotate")
}

func (c *FeedDelete) Action(r Resolver) Action { return feedTarget(r, c.Gallery, c.Name).delete() }

// IgnoresLocks implements LockExempt: a lock must not keep a leaked secret valid.
func (*FeedRotate) IgnoresLocks() {}
