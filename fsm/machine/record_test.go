package machine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
)

// doAs applies a user's request that must succeed.
func (r *harness) doAs(name string, c command.Command) {
	r.t.Helper()
	if res := r.send(command.Header{Principal: "id-of-" + name, Origin: &gallery.Origin{CallerName: name}}, c); res.Err != nil {
		r.t.Fatalf("%s: %v", c.Kind(), res.Err)
	}
}

func wantMoves(t *testing.T, moves []gallery.ChannelMove, want ...string) {
	t.Helper()
	var got []string
	for _, m := range slices.Backward(moves) {
		got = append(got, strings.Join(strings.Fields(fmt.Sprintln(m.Action, m.Version, m.Cause, m.ByName, m.Reason)), " "))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the moves %q, want %q", got, want)
	}
}

func TestMovesAndFailedRolloutsHaveAuthors(t *testing.T) {
	r := channelHarness(t, 3)
	stable := command.RolloutTarget{Image: debian, Channel: "stable"}
	start := func(patch int, reason string) *command.RolloutStart {
		plan := gallery.RolloutPlan{Waves: []gallery.Wave{"100%"}}
		return &command.RolloutStart{Of: stable, Version: versionRef(patch).Version, Plan: plan, Reason: reason, Supersede: true}
	}
	set := setStable(1)
	set.Reason = "first"
	r.doAs("alice", set)
	events := r.m.View().RecentEvents()
	if got, want := events[len(events)-1].Note, fmt.Sprintf("set to 1.0.1; disk %s; reason: first", root(1)); got != want {
		t.Errorf("got the note %q, want %q", got, want)
	}

	r.doAs("ci", start(2, "nightly"))
	r.stopRollout(gallery.RolloutHalted, gallery.RolloutByFailures)
	r.doAs("bob", &command.ChannelRollback{Image: debian, Name: "stable", Reason: "breaks VPN"})
	r.doAs("ci", start(3, "retry"))
	r.doAs("bob", start(2, "fixed the VPN"))
	r.doAs("alice", revoke(1))

	v := r.m.View()
	wantMoves(t, v.Channel(debian, "stable").History, "set 1.0.1 alice first", "revoke 1.0.1 alice does not boot")
	wantMoves(t, v.Rollout(debian, "stable").Setbacks, "start 1.0.2 ci nightly", "halt 1.0.2 failures",
		"abort 1.0.2 rollback bob breaks VPN", "start 1.0.3 ci retry", "abort 1.0.3 move bob fixed the VPN")

	r.do(&command.RolloutAdvance{Of: stable})
	r.addReportingHost("berlin", 1)
	r.report(1, "1.0.1")
	r.do(&command.RolloutAdvance{Of: stable})
	r.do(&command.RolloutAdvance{Of: stable})
	wantMoves(t, r.m.View().Channel(debian, "stable").History[:1], "set 1.0.2 bob fixed the VPN")

	for _, reason := range []string{"two\nlines", strings.Repeat("x", gallery.MaxReleaseReason+1)} {
		set.Reason = reason
		for _, c := range []command.Command{set, start(3, reason), &command.ChannelRollback{Image: debian, Name: "stable", Reason: reason}} {
			if c.Check() == nil {
				t.Errorf("%s accepts the reason %q", c.Kind(), reason)
			}
		}
	}
}

func (r *harness) addReportingHost(name string, n int) {
	scope := gallery.HostScope{Gallery: "g", Created: r.m.View().Gallery(galleryRef("g")).Created}
	r.do(&command.HostPut{Host: gallery.Host{
		Ref:        gallery.HostRef{Subscription: sub, Name: name},
		ID:         id[gallery.HostID](0x71, n),
		Scope:      []gallery.HostScope{scope},
		Credential: gallery.HostCredential{ID: id[gallery.TokenID](0x72, n), Hash: root(n)},
	}})
}

// report reports the current version of g/debian/stable on a host. Without a version, the host follows nothing.
func (r *harness) report(n int, current ...string) {
	report := &command.HostReport{Agent: gallery.HostAgent{Machine: "m", Session: "s", Region: "a"}}
	for _, number := range current {
		report.Images = append(report.Images, gallery.HostImage{Follow: "g/debian/stable", Driver: "directory", Current: number})
	}
	r.do(&command.HostReports{Changes: []command.HostChange{{Host: id[gallery.HostID](0x71, n), Contact: r.now, Report: report}}})
}

func (r *harness) wantSwitches(want ...string) {
	r.t.Helper()
	var got []string
	for _, e := range r.m.View().RecentEvents() {
		if s, err := gallery.ParseHostSwitch(e.Note); err == nil && e.Category == gallery.CategoryResourceHealth {
			got = append(got, fmt.Sprint(e.CallerName, ": ", s.From, " ", s.To))
		}
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("got the switches %q, want %q", got, want)
	}
}

func TestSwitchesOfHostsAreLogged(t *testing.T) {
	r := newHarness(t)
	r.bootstrapAt(feature.HostSwitches-1, "a")
	r.addReportingHost("berlin", 1)
	r.addReportingHost("silent", 2)
	r.report(1, "1.0.0")
	r.report(1, "1.0.1")
	r.wantSwitches()

	r.do(&command.ClusterSetVersion{Version: feature.HostSwitches})
	for _, current := range [][]string{{"1.0.1"}, {"1.0.2", "1.0.2"}, {""}, {"<b>"}, {"1.0.1"}, {""}, {"1.0.3"}, {}, {"1.0.3"}} {
		r.report(1, current...)
	}
	for _, name := range []string{"berlin", "silent"} {
		r.do(&command.HostDelete{Ref: gallery.HostRef{Subscription: sub, Name: name}})
	}
	r.wantSwitches("host berlin: unknown 1.0.1", "host berlin: 1.0.1 1.0.2", "host berlin: 1.0.2 none",
		"host berlin: none unknown", "host berlin: unknown 1.0.1", "host berlin: 1.0.1 none", "host berlin: none 1.0.3",
		"host berlin: 1.0.3 none", "host berlin: none 1.0.3", "host berlin: 1.0.3 unknown")
}

func TestActivityRetentionFollowsTheClusterVersion(t *testing.T) {
	for version, days := range map[uint32]time.Duration{feature.LongActivity - 1: 90, feature.LongActivity: 400} {
		r := newHarness(t)
		r.bootstrapAt(version, "a")
		r.now = r.now.Add(days * 24 * time.Hour)
		if n := r.do(&command.ExpireActivity{}).Value.(*command.Expired).Count; n != 0 {
			t.Errorf("cluster version %d: %d events expired on day %d", version, n, days)
		}
		r.now = r.now.Add(time.Second)
		if r.do(&command.ExpireActivity{}); len(r.m.View().RecentEvents()) != 0 {
			t.Errorf("cluster version %d: events outlive day %d", version, days)
		}
	}
}
