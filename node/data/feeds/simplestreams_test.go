package feeds_test

import (
	"errors"
	"testing"

	"loggia/gallery"
	"loggia/node/data/feeds"
)

func TestSimplestreamsSecretOpensNothingElse(t *testing.T) {
	r := newRig(t)
	r.commitDigests(r.publish(r.image, 1))
	own, catalog := r.createFeed("own", false), feeds.New(r.options)
	r.createFeed("other", false)
	for _, secret := range []string{own.SimplestreamsSecret, own.Secret} {
		if f, err := catalog.OpenSimplestreams(t.Context(), "own", secret); err != nil || len(f.Images()) != 1 {
			t.Errorf("%s does not list the image: %v", secret, err)
		}
	}

	secret := own.SimplestreamsSecret
	r.want("own/i/i-1.0.0.raw", secret, 401, "")
	r.want("own/"+secret+"/i/i-1.0.0.raw", "", 401, "")
	if err := catalog.Authenticate(t.Context(), secret); !errors.Is(err, gallery.ErrUnauthenticated) {
		t.Errorf("a login to the registry: %v", err)
	}
	r.Must(r.Feeds.RotateFeed(r.Operator, "own"))
	for _, name := range []string{"own", "other", "absent"} {
		if _, err := catalog.OpenSimplestreams(t.Context(), name, secret); !errors.Is(err, gallery.ErrUnauthenticated) {
			t.Errorf("feed %s after the rotation: %v", name, err)
		}
	}
}
