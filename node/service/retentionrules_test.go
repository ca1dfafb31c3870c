package service_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/node/service"
	"loggia/testing/harness/memservice"
)

// wantDecisions compares a preview, oldest version first, with prefixes of "ACTION/BLOCKED REASON".
func wantDecisions(t *testing.T, s *service.Galleries, image gallery.Image, policy gallery.RetentionPolicy, want ...string) {
	t.Helper()
	preview, err := s.Retention(t.Context(), image.Ref, &policy)
	var got []string
	for _, d := range slices.Backward(preview.Versions) {
		got = append(got, strings.TrimSuffix(d.Action+"/"+d.Blocked, "/")+" "+d.Reason)
	}
	if err != nil || !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("%+v: got %q, %v; want %q", policy, got, err, want)
	}
}

func TestExcludedBuildsDoNotPushOutReleases(t *testing.T) {
	for version, want := range map[uint32][]string{
		feature.RetentionProtectsReleases - 1: {"delete", "delete", "keep latest", "delete", "keep", "keep"},
		feature.RetentionProtectsReleases: {"delete", "keep within", "keep within",
			"delete beyond the maximum of 2 versions excluded from latest", "keep", "keep"},
	} {
		c := memservice.NewAt(t, version)
		image := c.AddImage()
		for major := range uint32(6) {
			c.Must(c.Galleries.UpdateVersion(c.Operator, putInRegions(c, image, major, "north").Ref, resource.Write{},
				func(v *gallery.ImageVersion) error { v.Publishing.ExcludeFromLatest = major >= 3; return nil }))
		}
		wantDecisions(t, c.Galleries, image, gallery.RetentionPolicy{MaxVersions: 2}, want...)
	}
}

func TestDrainedVersionsStayReleases(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	update := func(major uint32, change func(*gallery.ImageVersion)) {
		ref := gallery.VersionRef{ImageRef: image.Ref, Version: gallery.Version{Major: major}}
		c.Must(c.Galleries.UpdateVersion(c.Operator, ref, resource.Write{},
			func(v *gallery.ImageVersion) error { change(v); return nil }))
	}
	for _, major := range []uint32{0, 1, 2} {
		putInRegions(c, image, major, "north", "south")
	}
	putInRegions(c, image, 3, "north")
	for _, major := range []uint32{4, 8, 9} {
		putInRegions(c, image, major, "north", "south")
	}
	update(4, func(v *gallery.ImageVersion) { v.Publishing.TargetRegions[1].ExcludeFromLatest = new(true) })
	for _, major := range []uint32{8, 9} { // a writer cannot set the marker
		update(major, func(v *gallery.ImageVersion) { v.Publishing.ExcludeFromLatest, v.ExcludedByDrain = true, true })
	}
	for range 2 {
		finishInSouth(c)
		c.Apply(&command.RegionDrain{Region: "north", To: "south"})
	}
	update(3, func(v *gallery.ImageVersion) { v.Tags, v.ExcludedByDrain = map[string]string{"a": "b"}, false })
	policy := gallery.RetentionPolicy{MaxVersions: 2}
	wantDecisions(t, c.Galleries, image, policy, "delete", "keep within", "keep within", "keep within", "keep within", "keep", "keep")
	wantDecisions(t, c.Galleries, image, gallery.RetentionPolicy{MaxVersions: 1},
		"delete", "delete", "keep within", "delete", "keep within", "delete", "keep")

	update(3, func(v *gallery.ImageVersion) { v.Publishing.ExcludeFromLatest = false })
	update(3, func(v *gallery.ImageVersion) { v.Publishing.ExcludeFromLatest = true })
	wantDecisions(t, c.Galleries, image, policy, "delete", "keep", "keep",
		"delete beyond the maximum of 2 versions excluded from latest", "keep", "keep", "keep")
}

func TestRetentionSparesTheFallbackOfLatest(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	for major := range uint32(3) {
		putInRegions(c, image, major, "north", "south")
	}
	finishInSouth(c)
	wantDecisions(t, c.Galleries, image, gallery.RetentionPolicy{Keep: 1}, "shrink", "keep fallback", "keep")
	wantDecisions(t, c.Galleries, image, gallery.RetentionPolicy{MaxVersions: 1}, "delete", "delete", "keep")
	putInRegions(c, image, 3, "north")
	putInRegions(c, image, 4, "north")
	policy := gallery.RetentionPolicy{MaxVersions: 2}
	wantDecisions(t, c.Galleries, image, policy, "delete", "keep fallback if latest is revoked in south", "keep latest in south", "keep", "keep")
	c.Apply(&command.ExpiryHold{Reason: gallery.HoldOperator})
	wantDecisions(t, c.Galleries, image, policy, "delete/delete blocked: beyond the maximum of 2 versions, but expiry is held",
		"keep", "keep", "keep", "keep")
}

func TestRetentionNamesTheRegionThatItWaitsFor(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	putInRegions(c, image, 0, "north", "south")
	finishInSouth(c)
	for major := range uint32(3) {
		putInRegions(c, image, major+1, "north", "south")
	}
	wantDecisions(t, c.Galleries, image, gallery.RetentionPolicy{MaxVersions: 2}, "keep latest in south",
		"keep/delete blocked: beyond the maximum of 2 versions, but newer versions are incomplete in south", "keep within", "keep within")
	wantDecisions(t, c.Galleries, image, gallery.RetentionPolicy{Keep: 2}, "keep latest in south",
		"keep/shrink blocked: not among the newest 2, but", "keep among", "keep among")
}

func TestAnOfflineRegionBlocksOnlyWhatItMayHaveServed(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	putInRegions(c, image, 0, "north")
	putInRegions(c, image, 1, "north", "south")
	putInRegions(c, image, 2, "north", "south")
	putInRegions(c, image, 3, "north", "south")
	finishInSouth(c)
	putInRegions(c, image, 1, "north") // south may not know
	timeouts := 0
	s := service.New(service.Options{State: c.Machine, Log: c, Reads: memservice.Idle{},
		Downloads: flusher(func(skip []gallery.RegionName) []gallery.RegionName {
			if slices.Contains(skip, "south") {
				return nil
			}
			timeouts++
			return []gallery.RegionName{"south"}
		})})
	policy := gallery.RetentionPolicy{MaxVersions: 1, KeepUsed: time.Hour}
	c.Must(c.Galleries.PutRetention(c.Operator, image.Ref, resource.Condition{}, policy))
	const blocked = "keep/delete blocked: may be in use: a node in south has not reported"
	wantDecisions(t, s.Galleries, image, policy, "delete", blocked, blocked, "keep")
	c.Must(nil, s.Galleries.EnforceRetention(t.Context()))
	if left := len(c.Machine.View().Versions(image.Ref)); left != 3 || timeouts != 2 {
		t.Errorf("%d versions are left after %d timeouts, want 3 and 2", left, timeouts)
	}
}

func TestDrainKeepsOrReportsTheLatestOfTheDestination(t *testing.T) {
	for version, kept := range map[uint32]bool{feature.DrainKeepsLatest - 1: false, feature.DrainKeepsLatest: true} {
		c := memservice.NewAt(t, version)
		image := c.AddImage()
		one, two := putInRegions(c, image, 1, "north", "south"), putInRegions(c, image, 2, "north")
		putInRegions(c, image, 0, "north")
		finishInSouth(c)
		for _, v := range []resource.Version{one, two} {
			c.Apply(&command.ChannelSet{Image: image.Ref, Name: "stable", Version: &v.Ref.Version})
		}
		out, err := c.Cluster.DrainRegion(c.Operator, "north", v1.RegionDrainRequest{To: "south"})
		latest := v1.DrainedAlias{Version: two.Ref.String(), ID: two.Scope(), Alias: "latest", Current: "1.0.0", Kept: kept}
		stable := v1.DrainedAlias{Version: two.Ref.String(), ID: two.Scope(), Alias: "stable", Current: "1.0.0"}
		if err != nil || !slices.Equal(out.Aliases, []v1.DrainedAlias{latest, stable}) {
			t.Errorf("cluster version %d: %+v, %v", version, out.Aliases, err)
		}
		finishInSouth(c)
		v := c.Machine.View()
		if south := v.Latest("south", image.Ref).Ref; (south == one.Ref) != kept || v.Latest("north", image.Ref).Ref != two.Ref {
			t.Errorf("cluster version %d: latest is %s in south and %s in north", version, south, v.Latest("north", image.Ref).Ref)
		}
	}
}

type flusher func(skip []gallery.RegionName) []gallery.RegionName

func (f flusher) FlushDownloads(_ context.Context, skip []gallery.RegionName) []gallery.RegionName {
	return f(skip)
}
