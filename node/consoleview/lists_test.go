package consoleview

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"loggia/api/console"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/controller/controllertest"
	"loggia/node/status"
	"loggia/testing/harness/memservice"
)

var allAlive = controllertest.Liveness(func(gallery.NodeID) bool { return true }).Roster("")

// newViews has g/i with the versions 1.0.0 to 1.0.29, which are complete in north. The last one waits for south.
func newViews(t testing.TB) (*memservice.Cluster, Views, gallery.Image) {
	return viewsOf(memservice.New(t))
}

func viewsOf(c *memservice.Cluster) (*memservice.Cluster, Views, gallery.Image) {
	image, disk := c.AddImage(), c.UploadDisk("north")
	for i := range 30 {
		ref, err := gallery.ParseVersionRef(memservice.Subscription, fmt.Sprint("g/i/1.0.", i))
		c.Must(nil, err)
		c.Must(c.Galleries.UpdateVersion(c.Operator, ref, resource.Write{}, func(v *gallery.ImageVersion) error {
			v.Disks = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disk}}
			if i == 29 {
				v.Tags = map[string]string{"Channel": "Beta"}
				v.Publishing.TargetRegions = []gallery.TargetRegion{{Region: "north"}, {Region: "south"}}
			}
			return nil
		}))
	}
	board := status.New(status.Options{Transfers: &status.Transfers{Own: status.NewRegistry(steady.System{}), Clock: steady.System{}}, Clock: steady.System{},
		Roster: allAlive})
	return c, Views{State: c.Machine, Reads: c.Reads, Roles: c.Roles, Definitions: c.Galleries, Sharing: c.Sharing,
		Hosts: c.Hosts, Access: c.Rights.Access, Board: board}, image
}

func TestListsShowOnlyWhatTheCallerMayRead(t *testing.T) {
	c, views, image := newViews(t)
	other := c.AddTenant("other")
	q := console.Query{Subscription: memservice.Subscription, Gallery: "g", Image: "i"}
	for name, test := range map[string]struct {
		ctx  context.Context
		want [6]int // galleries, images, versions, healthy, transfers, assignments
	}{
		"operator":     {c.Operator, [6]int{1, 1, 30, 29, 1, 3}},
		"subscription": {c.As("", "Reader", memservice.Subscription.Scope()), [6]int{1, 1, 30, 29, 1, 3}},
		"image":        {c.As("", "Reader", image.Scope()), [6]int{1, 1, 30, 29, 1, 0}},
		"version":      {c.As("", "Reader", image.Scope()+"/versions/1.0.2"), [6]int{0, 0, 0, 1, 0, 0}},
		"other tenant": {c.As("other", "Owner", other.Scope()), [6]int{}},
	} {
		galleries, _ := views.Galleries(test.ctx, q)
		images, _ := views.Images(test.ctx, q)
		versions, err := views.Versions(test.ctx, q)
		attention, _ := views.Attention(test.ctx, q)
		assignments, _ := views.Assignments(test.ctx, q)
		got := [6]int{galleries.Total, images.Total, versions.Total, attention.Healthy, attention.Transfers.Total, assignments.Total}
		if got != test.want || errors.Is(err, gallery.ErrNotFound) != (versions.Total == 0) {
			t.Errorf("%s: got %v and %v, want %v", name, got, err, test.want)
		}
		if found, _ := views.Search(test.ctx, console.Query{Search: "g/i/1.0"}); found.Total != versions.Total {
			t.Errorf("%s: the search finds %d versions, and the list has %d", name, found.Total, versions.Total)
		}
		if mayCreate := len(galleries.Groups) > 0; mayCreate != (name == "operator") {
			t.Errorf("%s may create galleries in %v", name, galleries.Groups)
		}
		if name == "image" && galleries.Rows[0] != (console.Gallery{Name: "g", Images: 1}) {
			t.Errorf("a role on an image reveals its gallery: %+v", galleries.Rows[0])
		}
	}
}

func TestSearchAndPaging(t *testing.T) {
	c, views, _ := newViews(t)
	for q, want := range map[console.Query]string{
		{Page: 1}:                "25 from 1.0.29",
		{Page: 2}:                "5 from 1.0.4",
		{Page: 99}:               "5 from 1.0.4",
		{Search: "0.1"}:          "11 from 1.0.19",
		{Search: "channel=beta"}: "1 from 1.0.29",
	} {
		q.Subscription, q.Gallery, q.Image = memservice.Subscription, "g", "i"
		page, err := views.Versions(c.Operator, q)
		c.Must(nil, err)
		if got := fmt.Sprint(len(page.Rows), " from ", page.Rows[0].Name); got != want || fmt.Sprint(page.Aliases) != "[{latest 1.0.29 1 }]" {
			t.Errorf("%+v: %s with latest %v, want %s", q, got, page.Aliases, want)
		}
	}
}

func TestFullyReplicatedAgreesWithStatus(t *testing.T) {
	c, views, _ := newViews(t)
	before := c.Machine.View()
	replica := before.ReplicasOfRegion("north")[0]
	c.Apply(&command.ReplicaDamaged{Replica: replica.Key, Store: replica.Store})
	for _, v := range []*state.View{before, c.Machine.View()} {
		describe := views.Board.Describer(c.Operator, v)
		for _, row := range v.AllVersions() {
			if got := fullyReplicated(v, row); got != describe(row).Healthy() {
				t.Errorf("got %v for %+v", got, describe(row))
			}
		}
	}
}

func BenchmarkHealthyVersion(b *testing.B) {
	c, views, _ := newViews(b)
	v := c.Machine.View()
	row, describe := v.AllVersions()[0], views.Board.Describer(c.Operator, v)
	b.Run("status", func(b *testing.B) {
		for b.Loop() {
			describe(row)
		}
	})
	b.Run("fullyReplicated", func(b *testing.B) {
		for b.Loop() {
			fullyReplicated(v, row)
		}
	})
}

func TestSearchAcrossGalleries(t *testing.T) {
	c, views, _ := newViews(t)
	for text, want := range map[string]string{
		"":                 "[]",
		"g/i":              "[[g i]]",
		"g/i 0.29":         "[[g i 1.0.29]]",
		"g/i/1.0.29":       "[[g i 1.0.29]]",
		"beta":             "[[g i 1.0.29]]",
		"channel=beta g/i": "[[g i 1.0.29]]",
		"beta 0.28":        "[]",
	} {
		page, err := views.Search(c.Operator, console.Query{Search: text})
		c.Must(nil, err)
		var names [][]string
		for _, row := range page.Rows {
			names = append(names, row.Names)
		}
		if got := fmt.Sprint(names); got != want {
			t.Errorf("%q finds %s, want %s", text, got, want)
		}
	}
}

func TestManyRegionsShowThoseThatNeedAttention(t *testing.T) {
	var status v1.VersionStatus
	for i := range 100 {
		status.Regions = append(status.Regions, v1.RegionStatus{Region: fmt.Sprint(i), State: "Completed"})
	}
	for i := 10; i < 20; i++ {
		status.Regions[i].State = "Unknown"
	}
	status.Regions[50] = v1.RegionStatus{Region: "running", State: "Replicating", Replicas: []v1.Replica{{Rate: 1}}}
	status.Regions[99] = v1.RegionStatus{Region: "failed", State: "Failed", Replicas: []v1.Replica{{Reason: "StoreFull"}}}
	row := summarize(state.New().View(), &gallery.ImageVersion{}, status)
	got := fmt.Sprint(row.Complete, " of ", row.Regions)
	for _, cell := range row.Cells {
		got += " " + cell.Region
	}
	if want := "88 of 100 failed running 10 11"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
