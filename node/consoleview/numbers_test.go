package consoleview

import (
	"errors"
	"testing"

	"loggia/api/console"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

func TestNextNumberFollowsSoftDeletedVersions(t *testing.T) {
	c, views, image := newViews(t)
	c.Must(c.Galleries.UpdateGallery(c.Operator, image.Ref.GalleryRef, resource.Write{}, func(g *gallery.Gallery) error {
		g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true}
		return nil
	}))
	highest := gallery.VersionRef{ImageRef: image.Ref, Version: gallery.Version{Major: 1, Patch: 29}}
	c.Must(nil, c.Galleries.DeleteVersion(c.Operator, highest, resource.Write{}))

	q := console.Query{Subscription: memservice.Subscription, Gallery: "g", Image: "i"}
	if got, err := views.VersionNumbers(c.Operator, q); err != nil || got.Next != "1.0.30" {
		t.Errorf("got %+v, %v; want 1.0.30", got, err)
	}
	stranger := c.As("other", "Owner", c.AddTenant("other").Scope())
	if got, err := views.VersionNumbers(stranger, q); !errors.Is(err, gallery.ErrNotFound) {
		t.Errorf("another tenant got %+v, %v", got, err)
	}
}
