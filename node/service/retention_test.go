package service_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/testing/harness/memservice"
)

// putInRegions creates version MAJOR.0.0 at home in north, or changes its regions.
func putInRegions(c *memservice.Cluster, image gallery.Image, major uint32, regions ...gallery.RegionName) resource.Version {
	ref, disk := gallery.VersionRef{ImageRef: image.Ref, Version: gallery.Version{Major: major}}, c.UploadDisk("north")
	out, err := c.Galleries.UpdateVersion(c.Operator, ref, resource.Write{AllowRemoval: true}, func(v *gallery.ImageVersion) error {
		if v.ETag == 0 {
			v.Disks = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disk}}
		}
		v.Publishing.TargetRegions = nil
		for _, r := range regions {
			v.Publishing.TargetRegions = append(v.Publishing.TargetRegions, gallery.TargetRegion{Region: r})
		}
		return nil
	})
	c.Must(nil, err)
	return out
}

// finishInSouth completes the pending replicas in south, each with 300 bytes sent and stored.
func finishInSouth(c *memservice.Cluster) {
	v := c.Machine.View()
	for _, r := range v.ReplicasOfRegion("south") {
		if d := v.Disk(r.Key.Disk); !r.Whole() {
			g := c.Apply(&command.ReplicaClaim{Replica: r.Key, Node: v.Nodes("south")[0].ID, Lease: time.Minute}).(*command.ReplicaGranted)
			c.Apply(&command.ReplicaComplete{Replica: r.Key, Epoch: g.Replica.Claim.Epoch, RepositoryEpoch: g.RepositoryEpoch,
				Root: d.Root, Table: d.Table, Stored: 300, Progress: gallery.Progress{Sent: 300}})
		}
	}
}

func TestRetentionPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := memservice.NewAt(t, feature.RetentionProtectsReleases-1) // retentionrules_test.go has the later rules
		image := c.AddImage()
		var versions []resource.Version
		for major := range uint32(5) {
			versions = append(versions, putInRegions(c, image, major, "north", "south"))
		}
		finishInSouth(c)
		putInRegions(c, image, 5, "north")
		putInRegions(c, image, 6, "north", "south") // never arrives in south, so it does not count
		c.Apply(&command.LockPut{Lock: gallery.Lock{Scope: versions[0].Scope(), Name: "l", Level: "CanNotDelete"}})
		c.Must(c.Galleries.UpdateVersion(c.Operator, versions[1].Ref, resource.Write{}, func(v *gallery.ImageVersion) error {
			v.Safety.BlockDeletionBeforeEndOfLife, v.Publishing.EndOfLife = true, time.Now().Add(48*time.Hour)
			return nil
		}))
		enforce := func(want string) { // MAJOR:REGIONS ...
			t.Helper()
			c.Must(nil, c.Galleries.EnforceRetention(t.Context()))
			var got []string
			for _, v := range c.Machine.View().Versions(image.Ref) {
				got = append(got, fmt.Sprint(v.Ref.Version.Major, ":", len(v.Publishing.TargetRegions)))
			}
			if strings.Join(got, " ") != want {
				t.Errorf("got %v, want %s", got, want)
			}
		}

		policy := gallery.RetentionPolicy{Keep: 1, MaxVersions: 3}
		preview, err := c.Galleries.Retention(c.Operator, image.Ref, &policy)
		c.Must(nil, err)
		for i, want := range []string{"keep among", "keep among", "keep latest in south", "shrink", "delete", "keep protected", "keep locked"} {
			if d := preview.Versions[i]; !strings.HasPrefix(d.Action+" "+d.Reason, want) {
				t.Errorf("%+v, want %s", d, want)
			}
		}
		if _, err := c.Galleries.PutRetention(c.As("", "Reader", ""), image.Ref, resource.Condition{}, policy); !errors.Is(err, gallery.ErrForbidden) {
			t.Errorf("a reader sets a policy: %v", err)
		}
		for _, bad := range []gallery.RetentionPolicy{{Keep: -1}, {Keep: 3, MaxVersions: 2}, {MaxAge: time.Second}, {MaxAge: 1 << 62}} {
			if _, err := c.Galleries.PutRetention(c.Operator, image.Ref, resource.Condition{}, bad); !errors.Is(err, gallery.ErrInvalid) {
				t.Errorf("%+v: %v", bad, err)
			}
		}
		enforce("0:2 1:2 2:2 3:2 4:2 5:1 6:2")
		c.Must(c.Galleries.PutRetention(c.Operator, image.Ref, resource.Condition{}, policy))
		outdated := &command.RetentionApply{Ref: versions[4].Ref, Do: gallery.RetentionDelete}
		if result, _ := c.Propose(c.Operator, command.Header{Time: time.Now()}, outdated); !errors.Is(result.Failure(), gallery.ErrPrecondition) {
			t.Errorf("an outdated decision: %v", result.Failure())
		}
		enforce("0:2 1:2 3:1 4:2 5:1 6:2")
		c.Must(c.Galleries.PutRetention(c.Operator, image.Ref, resource.Condition{}, gallery.RetentionPolicy{MaxAge: time.Hour}))
		enforce("0:2 1:2 3:1 4:2 5:1 6:2")
		time.Sleep(72 * time.Hour)
		const publicID = "/CommunityGalleries/p/Images/i/Versions/4.0.0"
		c.Apply(&command.ReportDecide{Version: versions[4].Ref, PublicID: publicID,
			Quarantine: &gallery.Violation{Category: "Other", Details: "unsafe"}})
		enforce("0:2 1:2 4:2 6:2") // other tenants now get 1 as latest in south
		c.Apply(&command.ReportDecide{Version: versions[4].Ref, PublicID: publicID})
		enforce("0:2 4:2 6:2")
	})
}

func TestRetentionKeepsHealthyVersionBehindDamagedOnes(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	for major := range uint32(5) {
		if v := putInRegions(c, image, major, "north"); major >= 3 {
			r := c.Machine.View().ReplicasOfDisk(v.Disks[0].Disk)[0]
			c.Apply(&command.ReplicaDamaged{Replica: r.Key, Store: r.Store})
		}
	}
	v := c.Machine.View()
	for policy, want := range map[gallery.RetentionPolicy]string{
		{MaxVersions: 2}:    "[delete keep keep keep keep]",
		{MaxAge: time.Hour}: "[delete delete keep keep keep]",
	} {
		var got []gallery.RetentionAction
		for _, row := range v.Versions(image.Ref) {
			action, _ := v.Retention(image.Ref, policy, time.Now().Add(2*time.Hour)).Decide(row)
			got = append(got, action)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%+v: got %v, want %s", policy, got, want)
		}
	}
}
