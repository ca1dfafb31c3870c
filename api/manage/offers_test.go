package manage_test

import (
	"encoding/json"
	"testing"

	"loggia/api/authn"
	"loggia/api/manage"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
	"loggia/testing/harness/signer"
)

func TestOfferIsWhatTheHostsLookupsReturn(t *testing.T) {
	f := newHostsFixture(t)
	sub, ref := f.AddTenant("other"), gallery.GalleryRef{Subscription: memservice.Subscription, Gallery: "g"}
	f.Must(f.Galleries.UpdateGallery(f.Operator, ref, resource.Write{}, func(g *gallery.Gallery) error {
		g.Sharing.Mode = gallery.SharingGroups
		return nil
	}))
	f.Must(nil, f.Sharing.ShareGallery(f.Operator, ref,
		gallery.SharingUpdate{Operation: gallery.ShareAdd, Subscriptions: []gallery.SubscriptionID{sub}}, resource.Write{}))
	row := f.Machine.View().Versions(gallery.ImageRef{GalleryRef: ref, Image: "i"})[0]
	shared := "shared:" + f.Machine.View().Gallery(ref).UniqueName()
	f.Must(f.Galleries.AddSignature(f.Operator, row, "", signer.New(t).Sign([]byte("statement"))))
	own := f.operator(200, "POST /hosts", `{"name":"h","scope":["g/i"]}`)
	consumer := newCaller(f.As("other", "Owner", sub.Scope()), t, f.Cluster)(200, "POST /hosts", `{"name":"h","scope":["`+shared+`/i"]}`)
	offers := manage.Offers{Services: f.ForV1(), Access: f.Rights, Names: f.Rights.Names}
	text := func(v any) string {
		encoded, err := json.Marshal(v)
		f.Must(nil, err)
		return string(encoded)
	}
	for _, test := range []struct {
		host, g, i, v, region string
		status                int
	}{
		{own, "g", "i", "1.0.0", "north", 200},
		{own, "G", "I", "latest", "north", 200},
		{own, "g", "i", "latest", "south", 404},
		{own, "g", "i", "latest", "nowhere", 404},
		{own, "g", "i", "stable", "north", 404},
		{own, "g", "i2", "1.0.0", "north", 403},
		{consumer, shared, "i", "1.0.0", "north", 200},
		{consumer, shared, "i", "stable", "north", 404},
		{consumer, shared, "i2", "1.0.0", "north", 404},
		{consumer, "g", "i", "1.0.0", "north", 403},
	} {
		p, err := f.Rights.WithHosts().Verify(t.Context(), f.token(test.host))
		f.Must(nil, err)
		offer, err := offers.Offer(authn.With(t.Context(), p), test.g, test.i, test.v, gallery.RegionName(test.region))
		host, image := f.asHost(test.host), "GET /galleries/"+test.g+"/images/"+test.i
		version := image + "/versions/" + test.v + "?region=" + test.region
		if err == nil {
			host(test.status, version, "", text(offer.Version))
			host(200, image, "", text(offer.Image))
			host(200, image+"/versions/1.0.0/signatures", "", text(offer.Signatures))
		} else if status, body := v1.FromError(err); status == 403 { // hosts get no such error in an offer
			host(test.status, version, "", body.Code)
		} else {
			host(test.status, version, "", text(body))
		}
	}
}
