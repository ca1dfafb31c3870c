package apply

import (
	"context"
	"strings"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

func feedSettings(f v1.Feed) *Feed {
	return &Feed{Images: append([]string(nil), f.Images...), Anonymous: f.Anonymous, Gzip: f.Gzip}
}

func (s *session) readFeeds(ctx context.Context, f *File) error {
	feeds, err := s.Client.Feeds(ctx)
	for _, feed := range feeds.Value {
		insert(&s.feeds, feed.Name, feed)
		if g := f.Galleries[feed.Gallery]; g != nil && feed.Subscription == s.subscription.ID {
			insert(&g.Feeds, feed.Name, feedSettings(feed))
		}
	}
	return s.tolerate(kindFeed, scope{}, err)
}

func (f *Feed) normalize(at address) error {
	if f.Images != nil && len(f.Images) == 0 { // an empty or null list must not publish every image
		return invalidf("images", "is empty; name an image, remove the feed, or omit the key to serve all")
	}
	row := gallery.Feed{Name: at.name, Gallery: galleryRef("gallery")}
	for _, image := range f.Images {
		row.Images = append(row.Images, gallery.ImageName(image))
	}
	return row.Validate()
}

func (f *Feed) resolve(s *session, at *address) error {
	other, taken := s.feeds[at.name]
	if taken && (other.Subscription != s.subscription.ID || !strings.EqualFold(other.Gallery, at.gallery)) {
		return refusef(gallery.ErrConflict, "",
			"the tenant has another feed of this name, on gallery %s; choose another name", other.Gallery)
	}
	insert(&s.feeds, at.name, v1.Feed{FeedRequest: v1.FeedRequest{Gallery: at.gallery}, Subscription: s.subscription.ID})
	for _, image := range f.Images {
		if !s.exists(address{kind: kindImage, scope: scope{gallery: at.gallery, definition: image}}) {
			return refusef(gallery.ErrNotFound, "images", "gallery %s has no image %s; declare it under images", at.gallery, image)
		}
	}
	return nil
}

// check turns an update into a replacement, because a feed cannot be changed.
func (f *Feed) check(_ context.Context, s *session, c *Change) error {
	if f.Anonymous {
		c.warnf("anyone who can reach a node can read this feed")
	}
	if c.Action == Create {
		return nil
	}
	c.Action = Replace
	c.Destructive = true
	if !c.old.(*Feed).Anonymous {
		c.warnf("its secret stops working")
	}
	if c.changes("images") && len(f.Images) == 0 {
		c.warnf("it will serve all images of the gallery, including future ones")
	}
	if !s.prune {
		return refusef(gallery.ErrImmutable, "", "a feed cannot be changed; pass --prune to delete it and create it again")
	}
	return nil
}

func (*Feed) get(ctx context.Context, s *session, at address) (stored, error) {
	f, err := s.Client.Feed(ctx, at.name)
	switch {
	case err != nil:
		return stored{}, ignoreNotFound(err)
	case f.Subscription != s.subscription.ID || !strings.EqualFold(f.Gallery, at.gallery):
		return stored{}, errOutdated
	}
	return stored{settings: feedSettings(f)}, nil
}

func (f *Feed) put(ctx context.Context, s *session, c *Change, old stored) error {
	if old.settings != nil {
		if err := f.remove(ctx, s, c.address, old); err != nil {
			return err
		}
	}
	made, err := s.Client.CreateFeed(ctx, v1.FeedRequest{
		Name:      c.name,
		Gallery:   c.gallery,
		Images:    f.Images,
		Anonymous: f.Anonymous,
		Gzip:      f.Gzip,
	})
	if made.Secret != "" {
		insert(&c.Outputs, "secret", "not shown; run loggia feed show "+c.name)
	}
	return err
}

func (*Feed) remove(ctx context.Context, s *session, at address, _ stored) error {
	return s.Client.DeleteFeed(ctx, at.name)
}
