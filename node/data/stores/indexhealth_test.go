package stores

import (
	"testing"

	"loggia/gallery"
	"loggia/transfer/collect"
)

func TestCollectionsWarnNearTheirLimits(t *testing.T) {
	const objects = collect.MaxKeys * 4 / 5
	for _, c := range []struct {
		last  *gallery.Collection
		warns bool
	}{
		{nil, false},
		{&gallery.Collection{GarbageObjects: objects, Compacted: 409 << 30}, false},
		{&gallery.Collection{GarbageObjects: objects + 1}, true},
		{&gallery.Collection{Compacted: 410 << 30}, true},
		{&gallery.Collection{More: true}, true},
		{&gallery.Collection{More: true, Unerased: "repeat the purge"}, false},
		{&gallery.Collection{More: true, State: gallery.CollectionStopped}, false},
	} {
		if got := collectionLoad(c.last); (got != "") != c.warns {
			t.Errorf("%+v: %q", c.last, got)
		}
	}
}
