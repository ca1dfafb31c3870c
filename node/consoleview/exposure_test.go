package consoleview

import (
	"testing"

	"loggia/api/console"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

func TestStatusHasTheRevocation(t *testing.T) {
	c, views, image := newViews(t)
	ref := c.Machine.View().Versions(image.Ref)[0].Ref
	c.Must(c.Galleries.RevokeVersion(c.Operator, ref, "broken"))
	v := c.Machine.View()
	if s := views.Board.Describer(c.Operator, v)(v.Version(ref)); s.Revocation == nil || s.Revocation.Reason != "broken" {
		t.Errorf("got %+v", s)
	}
}

func TestGalleryListHasAnonymousFeeds(t *testing.T) {
	c, views, image := newViews(t)
	for i, name := range []string{"secret", "open"} {
		anonymous := name == "open"
		c.Must(c.Feeds.CreateFeed(c.Operator, gallery.Feed{Name: name, Gallery: image.Ref.GalleryRef}, anonymous))
		page, err := views.Galleries(c.Operator, console.Query{Subscription: memservice.Subscription})
		c.Must(nil, err)
		if row := page.Rows[0]; row.Feeds != i+1 || row.Anonymous != anonymous {
			t.Errorf("with the feed %s: %+v", name, row)
		}
	}
}

func TestGalleryWithoutRecipientsIsPrivate(t *testing.T) {
	c, views, image := newViews(t)
	expect := func(want string) {
		t.Helper()
		page, err := views.Galleries(c.Operator, console.Query{Subscription: memservice.Subscription})
		c.Must(nil, err)
		if got := page.Rows[0].Sharing; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	_, recipient := newConsumer(c, image)
	expect("Groups")
	update := gallery.SharingUpdate{Operation: gallery.ShareRemove, Subscriptions: []gallery.SubscriptionID{recipient}}
	c.Must(nil, c.Sharing.ShareGallery(c.Operator, image.Ref.GalleryRef, update, resource.Write{}))
	expect("Private")
}
