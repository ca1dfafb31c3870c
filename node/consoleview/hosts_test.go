package consoleview

import (
	"context"
	"fmt"
	"testing"
	"time"

	"loggia/api/console"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

// addFailedHost adds a host that cannot install the stable channel of an image.
func addFailedHost(c *memservice.Cluster, sub gallery.SubscriptionID, name, image string, offline bool) {
	c.Must(c.Hosts.AddHost(resource.WithScope(c.Operator, resource.Scope{Subscription: sub}), v1.HostRequest{Name: name, Scope: []string{image}}))
	host := c.Machine.View().Host(gallery.HostRef{Subscription: sub, Name: name})
	c.Apply(&command.HostReports{Changes: []command.HostChange{{Host: host.ID, Contact: time.Now(), Offline: offline,
		Report: &command.HostReport{Agent: gallery.HostAgent{Region: "north"},
			Images: []gallery.HostImage{{Follow: image + "/stable", Error: "disk full"}}}}}})
}

func TestHostsForEachRole(t *testing.T) {
	c, views, image := newViews(t)
	setStable(c, image, "1.0.3")
	consumer, partner := newConsumer(c, image)
	shared, _ := c.Machine.View().Gallery(image.Ref.GalleryRef).SharedName()
	addFailedHost(c, memservice.Subscription, "a", "g/i", false)
	addFailedHost(c, memservice.Subscription, "b", "g/i", false)
	addFailedHost(c, memservice.Subscription, "c", "g/i", true)
	addFailedHost(c, partner, "d", shared.String()+"/i", false)
	stranger := c.AddTenant("other")

	for name, test := range map[string]struct {
		ctx      context.Context
		selected gallery.SubscriptionID
		want     string
	}{
		"subscription": {c.As("", "Reader", memservice.Subscription.Scope()), memservice.Subscription,
			`problem "" 2; stable 2 of 3; image 2 of 3; `},
		"image":                        {c.As("", "Reader", image.Scope()), memservice.Subscription, `problem "g/i/stable" 2; stable 2 of 3; image 2 of 3; `},
		"version":                      {c.As("", "Reader", image.Scope()+"/versions/1.0.2"), memservice.Subscription, ""},
		"consumer":                     {consumer, partner, `problem "" 1; stable 1 of 1; `},
		"consumer selecting the owner": {consumer, memservice.Subscription, `problem "" 1; `},
		"other tenant":                 {c.As("other", "Owner", stranger.Scope()), memservice.Subscription, ""},
	} {
		q, got := console.Query{Subscription: test.selected, Gallery: "g", Image: "i"}, ""
		attention, err := views.Attention(test.ctx, q)
		c.Must(nil, err)
		for _, p := range attention.Hosts {
			got += fmt.Sprintf("problem %q %d; ", p.Image, p.Counts.Failed)
		}
		releases, err := views.Releases(test.ctx, q)
		c.Must(nil, err)
		for _, row := range releases.Rows {
			for _, r := range row.Releases {
				if r.Rollout != nil {
					got += fmt.Sprintf("%s %d of %d; ", r.Name, r.Rollout.Counts.Failed, r.Rollout.Counts.Total)
				}
			}
		}
		versions, _ := views.Versions(test.ctx, q)
		for _, r := range versions.Rollouts {
			got += fmt.Sprintf("image %d of %d; ", r.Counts.Failed, r.Counts.Total)
		}
		if got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

func TestHostSearchAndStoppedRolloutsForEachRole(t *testing.T) {
	c, views, image := newViews(t)
	setStable(c, image, "1.0.3")
	consumer, _ := newConsumer(c, image)
	addFailedHost(c, memservice.Subscription, "berlin-1", "g/i", false)
	addFailedHost(c, memservice.Subscription, "paris-1", "g/i", false)
	c.Must(c.Hosts.StartRollout(c.Operator, resource.ChannelRef{Image: image.Ref, Name: "stable"}, resource.Write{},
		v1.WaveRolloutRequest{Version: "1.0.4", Waves: []string{"100%"}}))
	for _, name := range []string{"berlin-1", "paris-1"} {
		host := c.Machine.View().Host(gallery.HostRef{Subscription: memservice.Subscription, Name: name})
		c.Apply(&command.HostReports{Changes: []command.HostChange{{Host: host.ID, Contact: time.Now(), Report: &command.HostReport{
			Agent: gallery.HostAgent{Region: "north"}, Images: []gallery.HostImage{{Follow: "g/i/stable", Target: "1.0.4", Error: "no boot"}}}}}})
	}
	c.Apply(&command.RolloutStop{Of: command.RolloutTarget{Image: image.Ref, Channel: "stable"},
		State: gallery.RolloutHalted, Cause: gallery.RolloutByFailures})
	stranger := c.AddTenant("other")

	for name, test := range map[string]struct {
		ctx  context.Context
		want string // hosts found, failed hosts, stopped rollouts, last rollouts, and whether it gets the CAs
	}{
		"operator":     {c.Operator, "1 2 1 1"},
		"subscription": {c.As("", "Reader", memservice.Subscription.Scope()), "1 2 1 1"},
		"image":        {c.As("", "Reader", image.Scope()), "0 0 1 1"},
		"consumer":     {consumer, "0 0 0 0"},
		"other tenant": {c.As("other", "Owner", stranger.Scope()), "0 0 0 0"},
	} {
		q := console.Query{Subscription: memservice.Subscription, Gallery: "g", Image: "i", Search: "berlin -1"}
		found, err := views.Search(test.ctx, q)
		c.Must(nil, err)
		attention, err := views.Attention(test.ctx, q)
		c.Must(nil, err)
		versions, _ := views.Versions(test.ctx, q)
		got := fmt.Sprint(found.Total, attention.AllHosts.Failed, attention.StoppedRollouts.Total, len(versions.LastRollouts))
		if got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
		if len(attention.Hosts) > 0 {
			t.Errorf("%s: the overview repeats the failures of the halted rollout: %+v", name, attention.Hosts)
		}
	}
	versions, _ := views.Versions(c.Operator, console.Query{Subscription: memservice.Subscription, Gallery: "g", Image: "i"})
	for _, row := range versions.Rows {
		if (row.FailedRollout == "stable") != (row.Name == "1.0.4") {
			t.Errorf("%s has the failed rollout %q", row.Name, row.FailedRollout)
		}
	}
	addFailedHost(c, memservice.Subscription, "outside-the-rollout", "g/i", false)
	if attention, err := views.Attention(c.Operator, console.Query{}); err != nil || len(attention.Hosts) != 1 {
		t.Errorf("the overview hides another failed host: %+v, %v", attention.Hosts, err)
	}
}

func TestFailingReleaseIsOnTheFirstPage(t *testing.T) {
	c, views, image := newViews(t)
	setStable(c, image, "1.0.3")
	disk := c.UploadDisk("north")
	for i := range releasePageSize {
		newer := image
		newer.Ref.Image, newer.Identifier.SKU = gallery.ImageName(fmt.Sprint("a", i)), fmt.Sprint("a", i)
		c.Apply(&command.ImagePut{Image: newer})
		ref, err := gallery.ParseVersionRef(memservice.Subscription, newer.Ref.String()+"/1.0.0")
		c.Must(nil, err)
		c.Must(c.Galleries.UpdateVersion(c.Operator, ref, resource.Write{}, func(v *gallery.ImageVersion) error {
			v.Disks = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disk}}
			return nil
		}))
	}
	firstOf := func(page int) string {
		releases, err := views.Releases(c.Operator, console.Query{Page: page})
		c.Must(nil, err)
		return releases.Rows[0].Names[1]
	}
	before := firstOf(2)
	addFailedHost(c, memservice.Subscription, "a", "g/i", false)
	if after := firstOf(1); before != "i" || after != "i" {
		t.Errorf("page 2 began with %s before the failure, and page 1 with %s after it; want i for both", before, after)
	}
}
