package consoleview

import (
	"testing"

	"loggia/api/console"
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
