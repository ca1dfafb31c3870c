package service_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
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

func TestEstimateCountsTheUsedShare(t *testing.T) {
	c := memservice.New(t)
	ref := gallery.VersionRef{ImageRef: c.AddImage().Ref, Version: gallery.Version{Major: 1}}
	const id = "00000001-0000-4000-8000-000000000001"
	v, root := c.Machine.View(), digest.Of(nil)
	granted := c.Apply(&command.UploadOpen{ID: id, Domain: gallery.DomainOf(memservice.Tenant), Region: "north", Store: v.Stores("north")[0].ID,
		Node: v.Nodes("north")[0].ID, Content: gallery.ContentDisk, Size: 1 << 20, Lease: time.Minute, Life: time.Hour,
	}).(*command.UploadGranted)
	c.Apply(&command.UploadComplete{ID: id, Epoch: granted.Upload.Claim.Epoch, RepositoryEpoch: granted.RepositoryEpoch, Disk: id,
		Root: root, Table: root, Stored: 1000, Used: 600})
	c.Must(c.Galleries.UpdateVersion(c.Operator, ref, resource.Write{}, func(v *gallery.ImageVersion) error {
		v.Disks = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: id}}
		v.Publishing.TargetRegions = []gallery.TargetRegion{{Region: "north"}}
		return nil
	}))

	addSouth := func(v *gallery.ImageVersion) error {
		v.Publishing.TargetRegions = append(v.Publishing.TargetRegions, gallery.TargetRegion{Region: "south", ReplicaCount: 1})
		return nil
	}
	got, err := c.Usage.Estimate(c.Operator, ref, addSouth, v1.EstimateRequest{})
	c.Must(nil, err)
	if south := got.Regions[1]; south.Bytes != 600 || south.SpaceNeeded != 600 {
		t.Errorf("got %+v", south)
	}

	for _, x := range []struct {
		state           gallery.StoreState
		free            int64
		noSpace, warned bool
	}{
		{gallery.StoreOK, 605, true, true},
		{gallery.StoreOK, 606, false, true}, // a transfer of whole frames may not fit
		{gallery.StoreOK, 1010, false, false},
		{gallery.StoreFull, 1010, true, true},
	} {
		for _, s := range v.Stores("south") {
			c.Apply(&command.StoreSetState{ID: s.ID, State: x.state, Capacity: gallery.Capacity{Total: 1 << 20, Free: x.free}})
		}
		got, err := c.Usage.Estimate(c.Operator, ref, addSouth, v1.EstimateRequest{})
		c.Must(nil, err)
		warned := slices.ContainsFunc(got.Warnings, func(w v1.Warning) bool { return w.Code == v1.WarningNoSpace })
		if got.Regions[1].NoSpace != x.noSpace || warned != x.warned {
			t.Errorf("%+v: got %+v", x, got)
		}
	}
}
