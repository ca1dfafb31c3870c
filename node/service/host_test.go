package service_test

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/testing/harness/memservice"
)

// fleet is a cluster with the image g/i. Its versions 1.0.0 and 2.0.0 are in both regions, and stable is at 2.0.0.
type fleet struct {
	*memservice.Cluster
	t     testing.TB
	image gallery.Image
}

func newFleet(t testing.TB) fleet {
	f := fleet{Cluster: memservice.New(t), t: t}
	f.image = f.AddImage()
	for major := range uint32(2) {
		putInRegions(f.Cluster, f.image, major+1, "north", "south")
		finishInSouth(f.Cluster)
		f.move(major + 1)
	}
	return f
}

func (f fleet) version(major uint32) gallery.VersionRef {
	return gallery.VersionRef{ImageRef: f.image.Ref, Version: gallery.Version{Major: major}}
}

func (f fleet) move(major uint32) {
	f.Must(f.Galleries.SetChannel(f.Operator, resource.ChannelRef{Image: f.image.Ref, Name: "stable"}, resource.Write{},
		v1.ChannelRequest{Version: f.version(major).Version.String()}))
}

// holding returns a report on g/i/stable whose first version is current.
func (f fleet) holding(majors ...uint32) gallery.HostImage {
	r, v := gallery.HostImage{Follow: "g/i/stable"}, f.Machine.View()
	for _, major := range majors {
		row := v.Version(f.version(major))
		r.Versions = append(r.Versions, gallery.HeldVersion{Version: row.Ref.Version.String(), Root: v.OSRoot(row)})
		r.Current = r.Versions[0].Version
	}
	return r
}

func (f fleet) add(name string, labels map[string]string) *gallery.Host {
	f.Must(f.Hosts.AddHost(f.Operator, v1.HostRequest{Name: name, Scope: []string{"g"}, Labels: labels}))
	return f.Machine.View().Host(gallery.HostRef{Subscription: memservice.Subscription, Name: name})
}

func reportOf(host *gallery.Host, region gallery.RegionName, images ...gallery.HostImage) command.HostChange {
	return command.HostChange{Host: host.ID, Contact: time.Now(),
		Report: &command.HostReport{Agent: gallery.HostAgent{Region: region}, Images: images}}
}

func offline(c command.HostChange) command.HostChange {
	c.Offline = true
	return c
}

func (f fleet) commit(changes ...command.HostChange) {
	for _, c := range command.PackHostChanges(changes) {
		f.Apply(c)
	}
}

func (f fleet) show(name string) v1.Host {
	host, err := f.Hosts.Host(f.Operator, name)
	f.Must(nil, err)
	return host
}

func TestStateOfAFollowedName(t *testing.T) {
	f := newFleet(t)
	host := f.add("h", nil)
	with := func(r gallery.HostImage, follow, target, failure string) gallery.HostImage {
		r.Follow, r.Target, r.Error = follow, target, failure
		return r
	}
	otherContent := f.holding(2)
	otherContent.Versions[0].Root = f.holding(1).Versions[0].Root
	putInRegions(f.Cluster, f.image, 3, "north", "south") // stays incomplete in south
	putInRegions(f.Cluster, f.image, 4, "north")
	for name, test := range map[string]struct {
		report gallery.HostImage
		want   string
	}{
		"current":                  {f.holding(2, 1), "ready 2.0.0"},
		"behind":                   {f.holding(1), "updating 2.0.0"},
		"empty":                    {f.holding(), "updating 2.0.0"},
		"number used again":        {otherContent, "updating 2.0.0"},
		"failed at the wanted":     {with(f.holding(1), "g/i/stable", "2.0.0", "disk full"), "failed 2.0.0"},
		"failed to switch back":    {with(f.holding(2, 1), "g/i/stable", "2.0.0", "locked"), "failed 2.0.0"},
		"failed only to prune":     {with(f.holding(2, 1), "g/i/stable", "", "locked"), "ready 2.0.0"},
		"failed at another":        {with(f.holding(1), "g/i/stable", "3.0.0", "disk full"), "updating 2.0.0"},
		"failed without a target":  {with(f.holding(1), "g/i/stable", "", "no driver"), "failed 2.0.0"},
		"rolled back from failure": {with(f.holding(2), "G/I/Stable", "3.0.0", "disk full"), "ready 2.0.0"},
		"latest is on its way":     {with(f.holding(2), "g/i/latest", "", ""), "ready 2.0.0"},
		"channel not created yet":  {with(f.holding(), "g/i/next", "", ""), "updating "},
		"no such image":            {with(f.holding(), "g/j/stable", "", ""), "updating "},
		"misspelled":               {with(f.holding(), "g/i/stabel", "", "no channel"), "failed "},
		"outside the scope":        {with(f.holding(), "other/i/stable", "", "forbidden"), "failed "},
		"malformed":                {with(f.holding(), "g\x00i", "", "invalid"), "failed "},
	} {
		f.commit(reportOf(host, "south", test.report))
		if got := f.show("h"); got.Images[0].State+" "+got.Images[0].Wanted != test.want || got.State != got.Images[0].State {
			t.Errorf("%s: got %+v, want %s", name, got, test.want)
		}
	}
	if f.commit(reportOf(host, "nowhere", f.holding())); f.show("h").State != v1.HostFailed {
		t.Errorf("in a region that does not exist: got %+v", f.show("h"))
	}
	f.move(3)
	f.commit(reportOf(host, "south", f.holding(2)))
	if got := f.show("h").Images[0]; got.State != v1.HostUpdating || got.Wanted != "3.0.0" {
		t.Errorf("during a pending move: got %+v", got)
	}
}

func TestRevocationOutlivesTheVersion(t *testing.T) {
	for _, soft := range []bool{false, true} {
		f := newFleet(t)
		f.Must(f.Galleries.UpdateGallery(f.Operator, f.image.Ref.GalleryRef, resource.Write{}, func(g *gallery.Gallery) error {
			g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: soft}
			return nil
		}))
		withdrawn := f.holding(2, 1)
		withdrawn.Versions[1].Withdrawn = true
		f.commit(offline(reportOf(f.add("holds", nil), "north", f.holding(1))), reportOf(f.add("withdrew", nil), "north", withdrawn),
			reportOf(f.add("never", nil), "north", f.holding(2)))
		revoked, err := f.Galleries.RevokeVersion(f.Operator, f.version(1), "bad")
		if err != nil || revoked.Holders == nil || *revoked.Holders != (v1.Holders{Hosts: 2, Current: 1, Offline: 1}) {
			t.Fatalf("got %+v, %v", revoked.Holders, err)
		}
		check := func(when string) {
			t.Helper()
			list, err := f.Hosts.Hosts(f.Operator, v1.HostQuery{State: "revoked"})
			if err != nil || len(list.Value) != 1 || list.Counts.Revoked != 1 || !slices.Equal(list.Value[0].Images[0].Revoked, []string{"1.0.0"}) {
				t.Errorf("%s (soft delete: %t): got %+v, %v", when, soft, list, err)
			}
		}
		check("revoked")
		f.Must(nil, f.Galleries.DeleteVersion(f.Operator, f.version(1), resource.Write{}))
		if check("deleted"); soft {
			f.Must(nil, f.Galleries.PurgeVersion(f.Operator, f.version(1), resource.Write{}))
		}
		putInRegions(f.Cluster, f.image, 1, "north")
		f.commit(reportOf(f.add("successor", nil), "north", f.holding(1)))
		check("number used again")
		f.Must(nil, f.Galleries.DeleteVersion(f.Operator, f.version(1), resource.Write{}))
		check("successor deleted")
	}
}

func TestHostListsAndRollouts(t *testing.T) {
	f := newFleet(t)
	canary, failed, latest := map[string]string{"ring": "canary"}, f.holding(1), f.holding(2)
	failed.Error, latest.Follow = "disk full", "g/i/latest"
	f.add("a-new", canary)
	f.commit(reportOf(f.add("b-ready", canary), "north", f.holding(2, 1), f.holding(2)),
		reportOf(f.add("c-failed", nil), "south", failed, latest),
		reportOf(f.add("d-updating", nil), "north", f.holding(1)),
		offline(reportOf(f.add("e-offline", nil), "north", f.holding(2))),
		reportOf(f.add("f-idle", canary), "north"))
	for want, q := range map[string]v1.HostQuery{
		"abcdef 6": {}, "abf 3": {Labels: canary}, "abcde 5": {Image: "g/i/stable"}, "ac 2": {Image: "G/I/latest"},
		"bcd 3": {Image: "g/i/1.0.0"}, "c 5": {Image: "g", State: "failed"}, "e 1": {Search: "OFF"}, " 0": {Image: "other"},
	} {
		got, total := "", 0
		for q.Limit = 2; ; {
			page, err := f.Hosts.Hosts(f.Operator, q)
			f.Must(nil, err)
			for _, host := range page.Value {
				got += host.Name[:1]
			}
			if total, q.After = page.Counts.Total, page.Next; page.Next == "" {
				break
			}
		}
		if got = fmt.Sprint(got, " ", total); got != want {
			t.Errorf("%+v: got %q, want %q", q, got, want)
		}
	}
	got, err := f.Hosts.Rollouts(f.Operator, v1.HostQuery{})
	want := []v1.Rollout{
		{Follow: "g/i/latest", Wanted: []string{"2.0.0"}, Versions: map[string]int{"2.0.0": 1}, Counts: v1.HostCounts{Total: 2, New: 1, Ready: 1}},
		{Follow: "g/i/stable", Wanted: []string{"2.0.0"}, Versions: map[string]int{"1.0.0": 2, "2.0.0": 2},
			Counts: v1.HostCounts{Total: 5, New: 1, Ready: 1, Failed: 1, Updating: 1, Offline: 1, OfflineReady: 1}}}
	want[0].Regions, want[1].Regions = map[string]string{"south": "2.0.0"}, map[string]string{"north": "2.0.0", "south": "2.0.0"}
	want[0].ByWanted = map[string]v1.HostCounts{"2.0.0": {Total: 1, Ready: 1}}
	want[1].ByWanted = map[string]v1.HostCounts{"2.0.0": {Total: 4, Ready: 1, Failed: 1, Updating: 1, Offline: 1, OfflineReady: 1}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	if list, _ := f.Hosts.Hosts(f.Operator, v1.HostQuery{Image: "g/i/stable"}); list.Counts != want[1].Counts {
		t.Errorf("the list counts %+v, and the rollout %+v", list.Counts, want[1].Counts)
	}
	got, err = f.Hosts.Rollouts(f.Operator, v1.HostQuery{Image: "g/i/latest", Labels: canary})
	if err != nil || len(got) != 1 || got[0].Counts != (v1.HostCounts{Total: 1, New: 1}) {
		t.Errorf("a name that only a new host may follow: got %+v, %v", got, err)
	}
}

func TestKeepUsedSparesTheCurrentVersionOfHosts(t *testing.T) {
	f := newFleet(t)
	for major := range uint32(4) {
		putInRegions(f.Cluster, f.image, major+3, "north", "south")
		finishInSouth(f.Cluster)
		f.move(major + 3)
	}
	// A host of another tenant, which may read only the shared name.
	sub := f.AddTenant("other")
	share := gallery.SharingUpdate{Operation: gallery.ShareAdd, Subscriptions: []gallery.SubscriptionID{sub}}
	g, err := f.Galleries.UpdateGallery(f.Operator, f.image.Ref.GalleryRef, resource.Write{}, func(g *gallery.Gallery) error {
		g.Sharing.Mode = gallery.SharingGroups
		return nil
	})
	f.Must(nil, errors.Join(err, f.Sharing.ShareGallery(f.Operator, g.Ref, share, resource.Write{})))
	shared := "shared:" + g.UniqueName()
	f.Must(f.Hosts.AddHost(resource.WithScope(f.Operator, resource.Scope{Subscription: sub}), v1.HostRequest{Name: "h", Scope: []string{shared}}))
	consumer := f.Machine.View().Host(gallery.HostRef{Subscription: sub, Name: "h"})
	byOwnName, revoked, readable := f.holding(2), f.holding(3), f.holding(4)
	revoked.Follow, readable.Follow = shared+"/i/stable", shared+"/i/stable"
	f.Must(f.Galleries.RevokeVersion(f.Operator, f.version(3), "bad"))

	policy := gallery.RetentionPolicy{MaxVersions: 2, KeepUsed: time.Hour}
	f.Must(f.Galleries.PutRetention(f.Operator, f.image.Ref, resource.Condition{}, policy))
	f.commit(offline(reportOf(f.add("h", nil), "south", f.holding(1, 2))), reportOf(consumer, "north", byOwnName, revoked, readable))
	const spared = "keep current on a host"
	wantDecisions(t, f.Galleries, f.image, policy, spared, "delete", "delete", spared, "keep", "keep")
	wantDecisions(t, f.Galleries, f.image, gallery.RetentionPolicy{Keep: 2, KeepUsed: time.Hour}, spared, "shrink", "shrink", spared, "keep", "keep")
	wantDecisions(t, f.Galleries, f.image, gallery.RetentionPolicy{MaxVersions: 2}, spared, "delete", "delete", "delete", "keep", "keep")
	result, err := f.Propose(f.Operator, command.Header{Time: time.Now()}, &command.RetentionApply{Ref: f.version(1), Do: gallery.RetentionDelete})
	if err != nil || !errors.Is(result.Failure(), gallery.ErrPrecondition) {
		t.Errorf("apply of an outdated decision: got %v, %v", result.Err, err)
	}

	share.Operation = gallery.ShareRemove
	f.Must(nil, f.Sharing.ShareGallery(f.Operator, g.Ref, share, resource.Write{}))
	f.Must(nil, f.Hosts.DeleteHost(f.Operator, "h", resource.Write{}))
	wantDecisions(t, f.Galleries, f.image, policy, "delete", "delete", "delete", "delete", "keep", "keep")
}

func TestReportsChangeOnlyTheStatus(t *testing.T) {
	f := newFleet(t)
	deleted := f.add("h", nil)
	f.Must(nil, f.Hosts.DeleteHost(f.Operator, "h", resource.Write{}))
	host, before := f.add("h", nil), f.Machine.View()
	f.commit(reportOf(deleted, "north", f.holding(2)), command.HostChange{Host: host.ID, Contact: time.Now()})
	if got := f.show("h").State; got != v1.HostNew {
		t.Errorf("after a report of its predecessor: got %s", got)
	}
	older, newer, invalid := reportOf(host, "north", f.holding(1)), reportOf(host, "north", f.holding(2)), reportOf(host, "north", f.holding(1))
	newer.Report.Agent.Sequence, invalid.Report.Agent.Sequence, invalid.Report.Before = 1, 2, -1
	outdated := command.HostChange{Host: host.ID, Offline: true, Contact: newer.Contact.Add(-time.Minute)}
	f.Apply(&command.HostReports{Changes: []command.HostChange{newer, older, invalid, outdated}})
	if got := f.show("h").State; got != v1.HostReady {
		t.Errorf("after outdated and invalid changes: got %s", got)
	}
	f.commit(command.HostChange{Host: host.ID, Offline: true, Contact: time.Now()})
	if got := f.show("h"); got.State != v1.HostOffline || got.Images[0].State != v1.HostReady || got.ETag != fmt.Sprint(host.ETag) {
		t.Errorf("offline: got %+v", got)
	}
	if after := f.Machine.View(); after.ActivityHead().Sequence != before.ActivityHead().Sequence+1 || after.Meta().Requests != before.Meta().Requests {
		t.Error("reports were logged beyond the one switch, or stored results")
	}
}

func TestLargestReportIsStoredInParts(t *testing.T) {
	f := newFleet(t)
	host, text := f.add("h", nil), strings.Repeat("x", gallery.MaxHostText)
	var images []gallery.HostImage
	for i := range gallery.MaxHostImages {
		failure := strings.Repeat("e", gallery.MaxHostError)
		images = append(images, gallery.HostImage{Follow: fmt.Sprintf("%0*d", gallery.MaxHostFollow, i), Driver: text, Current: text,
			Target: text, Error: failure, LastError: failure,
			Versions: slices.Repeat([]gallery.HeldVersion{{Version: text, Root: text, Withdrawn: true}}, gallery.MaxHostVersions)})
	}
	for _, want := range [][]gallery.HostImage{images, images[7:], images[:1]} {
		f.commit(reportOf(host, "north", want...))
		if got := f.Machine.View().HostStatus(host.Ref).Images; !reflect.DeepEqual(got, want) {
			t.Errorf("stored %d images that differ from the %d reported", len(got), len(want))
		}
	}
}

func TestHostsUnderLocksAndInTheActivityLog(t *testing.T) {
	f := newFleet(t)
	first := f.Machine.View().ActivityHead().Sequence
	host := f.add("h", nil)
	lock := gallery.Lock{Scope: memservice.Subscription.Scope(), Name: "freeze", Level: gallery.LockReadOnly}
	f.Must(f.Resources.PutLock(f.Operator, lock, resource.Write{}))
	_, addErr := f.Hosts.AddHost(f.Operator, v1.HostRequest{Name: "h2", Scope: []string{"g"}})
	_, patchErr := f.Hosts.PatchHost(f.Operator, "h", resource.Write{}, v1.HostPatch{Rotate: true, Scope: &[]string{"g/i"}})
	for _, err := range []error{addErr, patchErr, f.Hosts.DeleteHost(f.Operator, "h", resource.Write{})} {
		if !errors.Is(err, gallery.ErrLocked) {
			t.Errorf("under a lock: got %v", err)
		}
	}
	f.Must(f.Hosts.PatchHost(f.Operator, "h", resource.Write{}, v1.HostPatch{Rotate: true}))
	f.commit(reportOf(host, "north"))
	f.Must(nil, f.Resources.DeleteLock(f.Operator, lock, resource.Write{}))
	if err := f.Hosts.DeleteHost(f.Operator, "h", resource.Write{If: resource.Condition{ETag: host.ETag}}); !errors.Is(err, gallery.ErrPrecondition) {
		t.Errorf("with the etag from before the rotation: got %v", err)
	}
	f.Must(nil, f.Hosts.DeleteHost(f.Operator, "h", resource.Write{}))
	var logged []string
	for _, e := range f.Machine.View().RecentEvents() {
		if e.Sequence > first && e.Resource == host.Ref.Scope() && e.Status == gallery.EventSucceeded {
			logged = append(logged, strings.TrimSpace(strings.TrimPrefix(e.Operation, gallery.HostType)+" "+e.Note))
		}
	}
	if want := []string{"/write create: scope [g]", "/rotate/action", "/delete"}; !slices.Equal(logged, want) || f.Machine.View().HostStatus(host.Ref) != nil {
		t.Errorf("logged %q, want %q and no status", logged, want)
	}
}

func TestHostsSurviveASnapshot(t *testing.T) {
	f := newFleet(t)
	host := f.add("h", map[string]string{"site": "berlin"})
	before := f.Machine.View().Meta().Sum
	if f.commit(reportOf(host, "north", f.holding(1))); f.Machine.View().Meta().Sum == before {
		t.Error("the state hash omits reports")
	}
	var snapshot bytes.Buffer
	f.Must(nil, f.Machine.Snapshot().Write(&snapshot))
	restored := machine.New()
	f.Must(nil, restored.Restore(&snapshot))
	v := restored.View()
	if v.Hash() != f.Machine.View().Hash() || !reflect.DeepEqual(v.HostByID(host.ID), host) || v.HostCount(memservice.Subscription) != 1 ||
		v.HostGrant(memservice.Subscription, host.Scope[0]) == "" || len(slices.Collect(v.Followers(f.image.Ref))) != 1 {
		t.Errorf("restored %+v, want %+v with its scope and report", v.HostByID(host.ID), host)
	}
}

func TestHostsKeepTheirSubscription(t *testing.T) {
	f := newFleet(t)
	row := *f.add("h", nil)
	row.ID, row.Ref.Subscription = gallery.HostID(uuid.NewString()), f.AddTenant("other")
	f.Apply(&command.HostPut{Host: row})
	remove := &command.SubscriptionDelete{ID: row.Ref.Subscription}
	if result, err := f.Propose(f.Operator, command.Header{Time: time.Now()}, remove); !errors.Is(result.Failure(), gallery.ErrInUse) {
		t.Errorf("got %v, %v", result.Err, err)
	}
	f.Apply(&command.HostDelete{Ref: row.Ref})
	f.Apply(remove)
}

// addMany adds hosts that follow stable, half of them up to date.
func (f fleet) addMany(n int) {
	row, reports := *f.add("first", nil), []gallery.HostImage{f.holding(1), f.holding(2, 1)}
	var changes []command.HostChange
	for i := range n - 1 {
		row.ID, row.Ref.Name = gallery.HostID(uuid.NewString()), fmt.Sprint("h", i)
		f.Apply(&command.HostPut{Host: row})
		changes = append(changes, reportOf(&row, "north", reports[i%2]))
	}
	f.commit(changes...)
}

func BenchmarkTenThousandHosts(b *testing.B) {
	f := newFleet(b)
	f.addMany(10_000)
	for major := range uint32(2) { // so that only hosts keep 1.0.0 and 2.0.0
		putInRegions(f.Cluster, f.image, major+3, "north", "south")
		finishInSouth(f.Cluster)
		f.move(major + 3)
	}
	for name, run := range map[string]func(){
		"list":     func() { f.Must(f.Hosts.Hosts(f.Operator, v1.HostQuery{})) },
		"rollouts": func() { f.Must(f.Hosts.Rollouts(f.Operator, v1.HostQuery{Image: "g/i/stable"})) },
		"holders":  func() { f.Must(f.Hosts.VersionHolders(f.Operator, f.version(1))) },
		"retention": func() {
			f.Must(f.Galleries.Retention(f.Operator, f.image.Ref, &gallery.RetentionPolicy{MaxVersions: 1, KeepUsed: time.Hour}))
		},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				run()
			}
		})
	}
}
