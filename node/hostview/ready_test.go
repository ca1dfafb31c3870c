package hostview_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/hostview"
	"loggia/node/status"
	"loggia/testing/harness/memservice"
	"loggia/testing/harness/signer"
)

// site is a cluster with the regions north and south, and the image g/i. Its versions are complete only in north.
type site struct {
	*memservice.Cluster
	t     *testing.T
	image gallery.Image
}

func newSite(t *testing.T) site {
	c := memservice.New(t)
	return site{c, t, c.AddImage()}
}

func (s site) ref(major uint32) gallery.VersionRef {
	return gallery.VersionRef{ImageRef: s.image.Ref, Version: gallery.Version{Major: major}}
}

func (s site) publish(major uint32, regions ...gallery.RegionName) {
	disk := s.UploadDisk("north")
	s.Must(s.Galleries.UpdateVersion(s.Operator, s.ref(major), resource.Write{}, func(v *gallery.ImageVersion) error {
		v.Disks, v.Publishing.TargetRegions = []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disk}}, nil
		for _, region := range append(regions, "north") {
			v.Publishing.TargetRegions = append(v.Publishing.TargetRegions, gallery.TargetRegion{Region: region})
		}
		return nil
	}))
}

func (s site) move(channel gallery.ChannelName, major uint32, regions ...gallery.RegionName) {
	s.Apply(&command.ChannelSet{Image: s.image.Ref, Name: channel, Version: &gallery.Version{Major: major}, Regions: regions})
}

// holding returns a report whose first version is current.
func (s site) holding(selector string, majors ...uint32) gallery.HostImage {
	r, v := gallery.HostImage{Follow: "g/i/" + selector}, s.Machine.View()
	for _, major := range majors {
		row := v.Version(s.ref(major))
		r.Versions = append(r.Versions, gallery.HeldVersion{Version: row.Ref.Version.String(), Root: v.OSRoot(row)})
		r.Current = r.Versions[0].Version
	}
	return r
}

// report adds the host if it is new.
func (s site) report(name string, region gallery.RegionName, images ...gallery.HostImage) *gallery.Host {
	ref := gallery.HostRef{Subscription: memservice.Subscription, Name: name}
	if s.Machine.View().Host(ref) == nil {
		s.Must(s.Hosts.AddHost(s.Operator, v1.HostRequest{Name: name, Scope: []string{"g/i"}}))
	}
	host := s.Machine.View().Host(ref)
	for _, c := range command.PackHostChanges([]command.HostChange{{Host: host.ID, Contact: time.Now(),
		Report: &command.HostReport{Agent: gallery.HostAgent{Region: region}, Images: images}}}) {
		s.Apply(c)
	}
	return host
}

// expect checks the state of the only host for its first name, in its row, its list and its rollout.
func (s site) expect(what string, host *gallery.Host, want, obstacle string) {
	s.t.Helper()
	image := hostview.New(s.Machine.View()).Describe(host).Images[0]
	if image.State != want || !strings.Contains(image.Obstacle, obstacle) || (obstacle == "") != (image.Obstacle == "") {
		s.t.Errorf("%s: got %+v, want %s with %q", what, image, want, obstacle)
	}
	counts := map[string]v1.HostCounts{v1.HostReady: {Ready: 1}, v1.HostUpdating: {Updating: 1}, v1.HostFailed: {Failed: 1}}[want]
	list, err := s.Hosts.Hosts(s.Operator, v1.HostQuery{Image: image.Follow})
	s.Must(nil, err)
	rollouts, err := s.Hosts.Rollouts(s.Operator, v1.HostQuery{Image: image.Follow})
	s.Must(nil, err)
	if counts.Total, counts.Revoked = 1, list.Counts.Revoked; list.Counts != counts || len(rollouts) != 1 || rollouts[0].Counts != counts {
		s.t.Errorf("%s: the list counts %+v, and the rollouts are %+v; want %+v", what, list.Counts, rollouts, counts)
	}
}

func TestReadyNeedsTheReleaseOfTheRegion(t *testing.T) {
	s := newSite(t)
	s.publish(1, "south")
	s.publish(2)
	s.move("stable", 1)
	host := s.report("h", "south", s.holding("stable", 1))
	s.expect("released", host, v1.HostReady, "")
	s.move("stable", 2, "north")
	s.expect("staged elsewhere", host, v1.HostReady, "")
	s.move("stable", 2)
	s.expect("not replicated here", host, v1.HostFailed, "2.0.0 is not replicated to south")
	if got := hostview.New(s.Machine.View()).Holders(s.image.Ref, &gallery.Version{Major: 2}); got != (v1.Holders{Failed: 1,
		Warning: "g/i/2.0.0 fails on 1 of its hosts; see loggia host list g/i --state failed"}) {
		t.Errorf("holders: %+v", got)
	}
	if got := fmt.Sprint(status.Problems(s.Machine.View(), time.Now())); !strings.Contains(got, "1 of 1 failed") {
		t.Errorf("problems: %s", got)
	}
	s.Must(s.Galleries.RevokeVersion(s.Operator, s.ref(2), "bad"))
	s.expect("the newer entry is revoked", host, v1.HostReady, "")
	s.publish(3, "south")
	s.move("stable", 3)
	s.expect("on its way", host, v1.HostUpdating, "")
}

func TestAHostWithoutAnImageIsNotReady(t *testing.T) {
	s := newSite(t)
	s.publish(1)
	s.move("stable", 1)
	s.move("staged", 1, "north")
	s.expect("channel", s.report("h", "south", s.holding("stable")), v1.HostFailed, "not replicated")
	s.expect("staged", s.report("h", "south", s.holding("staged")), v1.HostUpdating, "")
	s.expect("latest", s.report("h", "south", s.holding("latest")), v1.HostFailed, "latest has no version in south")
	s.expect("region", s.report("h", "nowhere", s.holding("stable", 1)), v1.HostFailed, "no region nowhere")
	s.Must(s.Galleries.RevokeVersion(s.Operator, s.ref(1), "bad"))
	s.expect("all revoked", s.report("h", "north", s.holding("stable")), v1.HostUpdating, "")
	if s.report("h", "north"); hostview.Count(s.Machine.View(), "").Ready != 0 {
		t.Error("a host that follows nothing is ready")
	}
}

func TestRolloutOfLatestAwaitsReplication(t *testing.T) {
	s := newSite(t)
	s.publish(1, "south")
	s.report("h", "south", s.holding("latest"))
	got, err := s.Hosts.Rollouts(s.Operator, v1.HostQuery{})
	if err != nil || got[0].ByWanted["1.0.0"] != (v1.HostCounts{Total: 1, Updating: 1}) || got[0].Regions["south"] != "1.0.0" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestAHostThatOffersARevokedVersionIsNotReady(t *testing.T) {
	s := newSite(t)
	for major := range uint32(2) {
		s.publish(major + 1)
		s.move("stable", major+1)
	}
	fallbacks, err := s.Galleries.Fallbacks(s.Operator, s.ref(2))
	if got := fmt.Sprint(fallbacks, err); got != "[{latest 1.0.0 [north] } {stable 1.0.0 [north] }] <nil>" {
		t.Errorf("fallbacks: %s", got)
	}
	s.Must(s.Galleries.RevokeVersion(s.Operator, s.ref(2), "bad"))
	r := s.holding("stable", 1, 2)
	s.expect("not yet withdrawn", s.report("h", "north", r), v1.HostUpdating, "")
	r.Error = "the platform refuses"
	s.expect("failed to withdraw", s.report("h", "north", r), v1.HostFailed, "")
	r.Error, r.Versions[1].Withdrawn = "", true
	s.expect("withdrawn", s.report("h", "north", r), v1.HostReady, "")
	retired := s.holding("stable", 2)
	retired.Retired = true
	s.expect("under a retired name", s.report("h", "north", r, retired), v1.HostUpdating, "")
	retired.Current, retired.Versions = "", nil
	s.expect("a retired name without it", s.report("h", "north", r, retired), v1.HostReady, "")
}

func TestAHostWithALapsedScopeIsCounted(t *testing.T) {
	s := newSite(t)
	host := s.report("h", "north", s.holding("stable"))
	s.Apply(&command.ImageDelete{Ref: s.image.Ref})
	s.image.ETag = 0
	s.Apply(&command.ImagePut{Image: s.image})
	s.publish(1)
	s.move("stable", 1)
	s.expect("the image was created again", host, v1.HostFailed, "loggia host update")
}

func TestAHostWhoseScopeHasShrunkIsCounted(t *testing.T) {
	s := newSite(t)
	s.publish(1)
	s.move("stable", 1)
	host := *s.report("h", "north", s.holding("stable", 1))
	host.Scope = []gallery.HostScope{{Gallery: "other"}}
	s.Apply(&command.HostPut{Host: host})
	s.expect("outside its scope", &host, v1.HostFailed, "no longer covers")
}

func TestASignatureCuresARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.publish(1)
		s.move("stable", 1)
		r := s.holding("stable")
		r.Target, r.Error, r.ErrorCode = "1.0.0", "it is not signed", v1.ReportErrorSignature
		host := s.report("h", "north", r)
		s.expect("unsigned", host, v1.HostFailed, "")
		<-time.After(time.Second)
		row := s.Machine.View().Version(s.ref(1))
		s.Apply(&command.SignatureAdd{Version: row.Ref, Published: row.Created, Disks: []gallery.DiskID{row.Disks[0].Disk},
			Bundle: signer.New(t).Sign([]byte("statement"))})
		s.expect("signed", host, v1.HostUpdating, "")
		v := s.Machine.View()
		for after, want := range map[time.Duration]bool{time.Second: false, 2 * time.Minute: true} {
			if got := hostview.RefusalStands(v, host, v.HostStatus(host.Ref), time.Now().Add(after)); got != want {
				t.Errorf("the refusal stands after %v: %v", after, got)
			}
		}
		<-time.After(2 * time.Minute)
		s.expect("refused again", s.report("h", "north", r), v1.HostFailed, "")
	})
}

func TestPagesAreBoundedInBytes(t *testing.T) {
	s, images := newSite(t), make([]gallery.HostImage, gallery.MaxHostImages)
	for i := range images {
		images[i] = gallery.HostImage{Follow: fmt.Sprint("g/i/c", i), Error: strings.Repeat("\x01", gallery.MaxHostError)}
	}
	const hosts = 30
	for i := range hosts {
		s.report(fmt.Sprint("h", i), "north", images...)
	}
	listed := 0
	for q := (v1.HostQuery{}); listed == 0 || q.After != ""; {
		page, err := s.Hosts.Hosts(s.Operator, q)
		s.Must(nil, err)
		if encoded, _ := json.Marshal(page); len(encoded) > 1200<<10 {
			t.Fatalf("a page has %d bytes", len(encoded))
		}
		listed, q.After = listed+len(page.Value), page.Next
	}
	if listed != hosts {
		t.Errorf("listed %d hosts", listed)
	}
}

func TestHostQuota(t *testing.T) {
	s := newSite(t)
	quota := gallery.Quota{Key: gallery.QuotaKey{Name: "hosts", Subscription: memservice.Subscription}, Limit: 1}
	s.Must(s.Usage.PutQuota(s.Operator, quota))
	s.report("first", "north")
	if _, err := s.Hosts.AddHost(s.Operator, v1.HostRequest{Name: "second", Scope: []string{"g"}}); !errors.Is(err, gallery.ErrQuota) {
		t.Errorf("above the quota: got %v", err)
	}
	s.Must(s.Hosts.PatchHost(s.Operator, "first", resource.Write{}, v1.HostPatch{Scope: &[]string{"g"}}))
	quota.Limit = 2
	s.Must(s.Usage.PutQuota(s.Operator, quota))
	s.report("second", "north")
	quota.Key.Region = "north"
	if _, err := s.Usage.PutQuota(s.Operator, quota); !errors.Is(err, gallery.ErrInvalid) {
		t.Errorf("for one region: got %v", err)
	}
	if got := command.Needs(command.Header{}, &command.QuotaRemove{Key: gallery.QuotaKey{Name: gallery.QuotaHosts}}); got != 13 {
		t.Errorf("the quota needs cluster version %d", got)
	}
}

func TestANameThatAPatternCannotTakeHasFailed(t *testing.T) {
	s := newSite(t)
	s.publish(1)
	s.move("stable", 1)
	pattern := gallery.HostImage{Follow: "g/*/stable", Error: "the name is taken"}
	s.report("refuses", "north", pattern)
	s.report("takes", "north", s.holding("stable", 1), pattern)
	for _, image := range []string{"g/i", "g/i/stable"} {
		list, listErr := s.Hosts.Hosts(s.Operator, v1.HostQuery{Image: image})
		progress, err := s.Hosts.Rollouts(s.Operator, v1.HostQuery{Image: image})
		want := v1.HostCounts{Total: 2, Failed: 1, Ready: 1}
		if errors.Join(listErr, err) != nil || list.Counts != want || len(progress) != 1 || progress[0].Counts != want {
			t.Errorf("%s: listed %+v, %v; progress %+v, %v", image, list.Counts, listErr, progress, err)
		}
	}
}
