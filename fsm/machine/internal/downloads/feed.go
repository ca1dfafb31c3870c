package downloads

import (
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

func feedCreate(e *apply.Entry, c *command.FeedCreate) (*gallery.Feed, error) {
	row := c.Feed
	g := e.Gallery(row.Gallery)
	if g == nil {
		return nil, apply.NotFound("gallery", row.Gallery)
	}

	row.Gallery = g.Ref
	row.Address = e.FeedAddress(g.Ref.Subscription, row.Name)
	row.Images = nil
	if e.Feed(row.Address) != nil || !row.Anonymous() && e.FeedBySecret(row.SecretID) != nil {
		return nil, apply.Fail(gallery.ErrConflict, row.Name, "the tenant already has a feed of this name; choose another name")
	}
	if len(e.FeedsOfGallery(g.Ref)) >= gallery.MaxFeedsPerGallery {
		return nil, apply.Fail(gallery.ErrQuota, g.Ref.String(), "a gallery has at most %d feeds; delete one first",
			gallery.MaxFeedsPerGallery)
	}

	for _, name := range c.Feed.Images {
		ref := gallery.ImageRef{GalleryRef: g.Ref, Image: name}
		image := e.Image(ref)
		if image == nil {
			return nil, apply.NotFound("image definition", ref)
		}
		row.Images = append(row.Images, image.Ref.Image)
	}
	slices.Sort(row.Images)
	row.Images = slices.Compact(row.Images)

	row.Created = e.Now()
	row.CreatedBy = e.Principal
	row.Rotated = time.Time{}
	state.Put(e.Tx, &row)
	return &row, nil
}

// feedOf returns a feed of the given gallery. It checks the gallery because the command was authorized and admitted for
// that one only.
func feedOf(view *state.View, ref gallery.GalleryRef, name string) (*gallery.Feed, error) {
	row := view.Feed(view.FeedAddress(ref.Subscription, name))
	if row == nil || row.Gallery.Fold() != ref.Fold() {
		return nil, apply.NotFound("feed", name)
	}
	return row, nil
}

func feedRotate(e *apply.Entry, c *command.FeedRotate) (*gallery.Feed, error) {
	old, err := feedOf(e.View, c.Gallery, c.Name)
	switch {
	case err != nil:
		return nil, err
	case old.Anonymous():
		return nil, apply.Fail(gallery.ErrNotAllowed, c.Name, "an anonymous feed has no secret; delete the feed to end access")
	case e.FeedBySecret(c.SecretID) != nil:
		return nil, apply.Fail(gallery.ErrConflict, c.Name, "the new secret is already in use")
	}
	row := *old
	row.SecretID, row.Rotated = c.SecretID, e.Now()
	state.Put(e.Tx, &row)
	return &row, nil
}

func feedDelete(e *apply.Entry, c *command.FeedDelete) (*apply.None, error) {
	row, err := feedOf(e.View, c.Gallery, c.Name)
	if err == nil {
		state.Delete(e.Tx, row)
	}
	return nil, err
}

func feedDigestsReport(e *apply.Entry, c *command.FeedDigests) (*apply.None, error) {
	row := c.Digests
	version := e.View.Version(row.Version)
	if !row.Describes(version) {
		return nil, apply.NotFound("image version", row.Version)
	}
	old := e.FeedDigests(row.Version)
	if old.Complete() {
		return nil, nil
	}
	row.Version = version.Ref
	row.Updated = e.Now()
	row.Failures = 0
	if !row.Complete() {
		row.Failures = 1
		if old != nil {
			row.Failures += old.Failures
		}
	}
	state.Put(e.Tx, &row)
	return nil, nil
}

// DropFeeds deletes the feeds of a gallery that is deleted.
func DropFeeds(tx *state.Tx, ref gallery.GalleryRef) {
	for _, feed := range tx.FeedsOfGallery(ref) {
		state.Delete(tx, feed)
	}
}

// DropFromFeeds removes a deleted image from the filters that name it, so that a new image of that name is not published.
// A feed that loses its last image is deleted, because an empty filter would admit all.
func DropFromFeeds(tx *state.Tx, ref gallery.ImageRef) {
	for _, old := range tx.FeedsOfGallery(ref.GalleryRef) {
		at := slices.Index(old.Images, ref.Image)
		switch {
		case at < 0 || ref.Kind != gallery.ArtifactImage:
		case len(old.Images) == 1:
			state.Delete(tx, old)
		default:
			row := *old
			row.Images = slices.Delete(slices.Clone(old.Images), at, at+1)
			state.Put(tx, &row)
		}
	}
}

// DropFeedDigests deletes the digests of a version, unless it can still be restored.
func DropFeedDigests(tx *state.Tx, ref gallery.VersionRef) {
	if row := tx.FeedDigests(ref); row != nil && tx.DeletedVersion(ref) == nil {
		state.Delete(tx, row)
	}
}
