package service_test

import (
	"context"
	"slices"
	"testing"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

func TestDownloadURLsStayRevokedAfterReshareAndRestore(t *testing.T) {
	c := memservice.New(t)
	version := putInRegions(c, c.AddImage(), 1, "north")
	g := *c.Machine.View().Gallery(version.Ref.GalleryRef)
	g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true}
	c.Apply(&command.GalleryPut{Gallery: g})
	share := func(op gallery.SharingOperation, subs ...gallery.SubscriptionID) {
		c.Must(nil, c.Sharing.ShareGallery(c.Operator, g.Ref, gallery.SharingUpdate{Operation: op, Subscriptions: subs}, resource.Write{}))
	}
	create := func(ctx context.Context, name string) gallery.AccessID {
		u, err := c.Downloads.CreateDownloadURL(resource.WithSharedRoute(ctx), name, "i", "1.0.0", v1.DownloadURLRequest{})
		c.Must(nil, err)
		return u.ID
	}
	one, two, shared := c.AddTenant("one"), c.AddTenant("two"), "shared:"+g.UniqueName()
	share(gallery.ShareAdd, one, two)
	urls := []gallery.AccessID{create(c.As("one", "Reader", one.Scope()), shared),
		create(c.As("two", "Reader", two.Scope()), shared), create(c.Operator, "g")}
	wantValid := func(want ...bool) {
		t.Helper()
		var got []bool
		for _, id := range urls {
			_, err := c.Downloads.ValidDownloadURL(c.Operator, id)
			got = append(got, err == nil)
		}
		if !slices.Equal(got, want) {
			t.Errorf("valid: %v, want %v", got, want)
		}
	}
	share(gallery.ShareRemove, one)
	share(gallery.ShareAdd, one)
	wantValid(false, true, true)
	share(gallery.ShareReset)
	share(gallery.ShareAdd, one, two)
	wantValid(false, false, true)
	c.Apply(&command.VersionDelete{Ref: version.Ref})
	c.Apply(&command.VersionPut{Version: version.ImageVersion, Restore: true})
	wantValid(false, false, false)
}
