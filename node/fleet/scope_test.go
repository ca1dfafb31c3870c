package fleet

import (
	"testing"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
)

// hold reports a version as current, with its root.
func (a *agent) hold(follow string, ref gallery.VersionRef) *agent {
	image := &a.install(ref.Version.String()).report.Images[0]
	image.Follow, image.Versions[0].Root = follow, a.c.View().OSRoot(a.c.View().Version(ref))
	return a
}

// expectRevoked checks the response, and what the stored report then shows.
func (a *agent) expectRevoked(when string, want bool) {
	a.c.T.Helper()
	told := len(a.sync(0).Revoked) == 1
	image := a.status().Images[0]
	listed := len(image.Versions) == 1 && a.c.View().HostHoldsRevoked(&a.host, image.Follow, image.Versions[0])
	if told != want || listed != want {
		a.c.T.Errorf("%s: host %s was told: %t, is listed: %t, want %t", when, a.host.Ref.Name, told, listed, want)
	}
}

func TestRevocationOutlivesItsImageAndGallery(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		held := c.publish(1)
		g, image := *c.View().Gallery(held.GalleryRef), *c.View().Image(held.ImageRef)
		a := c.addHost("a").hold("g/i/latest", held) // it has not reported the version yet
		outsider := c.addHost("outsider").hold("g/i/latest", held)
		outsider.host.Scope = []gallery.HostScope{{Gallery: "other"}}
		c.Do(&command.HostPut{Host: outsider.host})
		c.revoke(held)
		c.Do(&command.VersionDelete{Ref: held})
		c.Do(&command.ImageDelete{Ref: held.ImageRef})
		c.Do(&command.GalleryDelete{Ref: held.GalleryRef})
		a.expectRevoked("after the deletion", true)
		outsider.expectRevoked("after the deletion", false)

		c.Do(&command.GalleryPut{Gallery: g})
		c.Do(&command.ImagePut{Image: image})
		c.AddDisk(2)
		again := controllertest.Version(2, "a")
		again.Ref = held
		c.Do(&command.VersionPut{Version: again})
		a.expectRevoked("after the number was used again", true)
		c.addHost("new").hold("g/i/latest", held).expectRevoked("with the new content", false)
	})
}

func TestRevocationReachesAFormerConsumer(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		held, later := c.publish(1), c.publish(2)
		a := c.addHost("a")
		share := func(update gallery.SharingUpdate) {
			c.Do(&command.GalleryShare{Ref: held.GalleryRef, GUID: string(a.host.ID), Update: update})
		}
		share(gallery.SharingUpdate{Operation: gallery.ShareAdd, Subscriptions: []gallery.SubscriptionID{held.Subscription}})
		shared, _ := c.View().Gallery(held.GalleryRef).SharedName()
		a.host.Scope[0].Gallery = shared.String()
		c.Do(&command.HostPut{Host: a.host})
		a.hold(shared.String()+"/i/latest", held).expectRevoked("while it is shared", false)
		share(gallery.SharingUpdate{Operation: gallery.ShareReset})
		a.expectRevoked("after the reset", false)

		request := a.poll(0, 45)
		c.revoke(held)
		if got := ended(request); len(got.Revoked) != 1 {
			t.Errorf("the poll ended with %+v", got)
		}
		c.Do(&command.VersionDelete{Ref: held})
		a.expectRevoked("after the deletion", true)
		c.revoke(later)
		a.hold(shared.String()+"/i/latest", later).expectRevoked("with a version that it did not have before", false)
	})
}

func TestRetiredAndUnlistedVersions(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		held := c.publish(1)
		a := c.addHost("a").hold("g/i/latest", held)
		a.report.Images, a.report.RetiredImages = nil, a.report.Images
		c.revoke(held)
		a.expectRevoked("of a retired name", true)
		if !a.status().Images[0].Retired {
			t.Error("the name is stored as followed")
		}
		unlisted := []v1.RevokedVersion{{Follow: "g/i/latest", Version: "0.0.1"}, {Follow: "g/i/latest", Version: "0.0.2"}}
		got := new(valueCache).revokedIn(c.View(), c.View(), &a.host, &command.HostReport{}, nil, unlisted)
		if len(got) != 1 || got[0] != unlisted[0] {
			t.Errorf("revoked: %v", got)
		}
	})
}
