package state

import (
	"testing"
	"time"

	"loggia/gallery"
	"loggia/internal/feature"
)

// Ranking a class without members takes a scan of all versions, which a decision about a release must not pay for.
func TestRetentionRanksOnlyTheClassThatItNeeds(t *testing.T) {
	row := &gallery.ImageVersion{Publishing: gallery.PublishingProfile{TargetRegions: []gallery.TargetRegion{{Region: "a"}}}}
	row.Ref.Gallery, row.Ref.Image = "g", "i"
	s := New()
	commit(t, s, 1, func(tx *Tx) {
		Put(tx, &gallery.Cluster{Version: feature.RetentionProtectsReleases})
		Put(tx, row)
	})
	r := s.View().Retention(row.Ref.ImageRef, gallery.RetentionPolicy{MaxVersions: 2}, time.Now())
	r.Decide(row)
	for class, ranking := range r.rankings {
		if built := ranking != nil; built != (versionClass(class) == classRelease) {
			t.Errorf("class %d: ranking built is %t", class, built)
		}
	}
	if _, cached := r.incomplete[row]; !cached {
		t.Error("the replica status is not cached")
	}
}
