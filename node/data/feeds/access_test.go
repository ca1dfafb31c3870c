package feeds_test

import (
	"errors"
	"strings"
	"testing"

	"loggia/api/authn"
	"loggia/fsm/command"
	"loggia/gallery"
)

func TestSecretsNeedReadAccess(t *testing.T) {
	r := newRig(t)
	r.addImage("other")
	ref := r.image.Ref.GalleryRef
	sharer := r.As("", "Compute Gallery Sharing Admin", r.Machine.View().Gallery(ref).Scope())
	r.createFeed("all", false)
	r.createFeed("one", false, "i")
	r.createFeed("two", false, "i", "other")
	want := func(name string, images []gallery.ImageName, allowed bool) {
		t.Helper()
		created, err := r.Feeds.CreateFeed(sharer, gallery.Feed{Name: "new-" + name, Gallery: ref, Images: images}, false)
		if allowed && created.Secret == "" || !allowed && !errors.Is(err, gallery.ErrForbidden) {
			t.Errorf("create %s: %+v, %v", name, created, err)
		}
		shown, showErr := r.Feeds.Feed(sharer, name)
		rotated, err := r.Feeds.RotateFeed(sharer, name)
		if err := errors.Join(showErr, err); err != nil || (shown.Secret != "") != allowed || (rotated.Secret != "") != allowed {
			t.Errorf("%s: shown %q, rotated %q, %v", name, shown.Secret, rotated.Secret, err)
		}
	}
	want("all", nil, false)
	want("one", []gallery.ImageName{"i"}, false)
	r.Must(r.Feeds.CreateFeed(sharer, gallery.Feed{Name: "open", Gallery: ref}, true))

	p, _ := authn.From(sharer)
	r.Must(r.Roles.Assign(r.Operator, gallery.RoleAssignment{Principal: p.ID, Role: "Reader", Scope: r.image.Scope()}))
	want("all", nil, false)
	want("two", []gallery.ImageName{"i", "other"}, false)
	want("one", []gallery.ImageName{"I"}, true)
}

func TestAnonymousFeedsHideApplicationsAndEmptyImages(t *testing.T) {
	r := newRig(t)
	app := gallery.Image{Ref: r.image.Ref, ResourceGroup: r.image.ResourceGroup, Location: r.image.Location, OSType: "Linux"}
	app.Ref.Kind, app.Ref.Image = gallery.ArtifactApplication, "agent"
	r.Apply(&command.ImagePut{Image: app})
	r.createFeed("open", true)
	secret := r.createFeed("private", false).Secret
	for _, path := range []string{"open/@agent/", "open/agent/", "private/@agent/", "open/i/"} {
		r.want(path, secret, 404, "has no image")
	}
	if list := r.get("open/", "").Body.String(); strings.Contains(list, "agent") {
		t.Errorf("the feed lists %q", list)
	}
}
