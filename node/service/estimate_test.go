package service_test

import (
	"errors"
	"testing"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

func TestEstimateRefusesNewRestrictedRegions(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	putInRegions(c, image, 1, "north")
	ref := gallery.VersionRef{ImageRef: image.Ref, Version: gallery.Version{Major: 1}}
	addSouth := func(v *gallery.ImageVersion) error {
		v.Publishing.TargetRegions = append(v.Publishing.TargetRegions, gallery.TargetRegion{Region: "south"})
		return nil
	}
	c.Must(nil, c.Cluster.RestrictRegion(c.Operator, "north", true)) // an existing target needs no approval
	c.Must(nil, c.Cluster.RestrictRegion(c.Operator, "south", true))
	if _, err := c.Usage.Estimate(c.Operator, ref, addSouth, v1.EstimateRequest{}); !errors.Is(err, gallery.ErrNotAllowed) {
		t.Errorf("without approval: got %v", err)
	}
	c.Must(c.Cluster.PutRegionAccess(c.Operator, gallery.RegionAccess{Region: "south", Subscription: memservice.Subscription,
		State: gallery.RegionAccessApproved}))
	c.Must(c.Usage.Estimate(c.Operator, ref, addSouth, v1.EstimateRequest{}))
}
