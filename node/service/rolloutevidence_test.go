package service_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/status"
)

func (f *waveFleet) failCheck(host int, content string) {
	r := f.holding(2)
	r.Target, r.TargetContent, r.Check = "3.0.0", content, gallery.HostCheckConfigured
	r.Error, r.ErrorCode = "the node has too many open files", v1.ReportErrorCheck
	f.commit(reportOf(f.hosts[host], "north", r))
}

func (f *waveFleet) passCheck(host int, content string) {
	r := f.holding(3, 2)
	r.Check, r.CurrentContent = gallery.HostCheckPassed, content
	f.commit(reportOf(f.hosts[host], "north", r))
}

func (f *waveFleet) mentions(got any, parts ...string) {
	f.t.Helper()
	for _, part := range parts {
		if text := fmt.Sprintf("%+v", got); !strings.Contains(text, part) {
			f.t.Errorf("%q is not in %s", part, text)
		}
	}
}

func (f *waveFleet) expectStuck(want string) {
	f.t.Helper()
	got := ""
	for _, p := range status.Problems(f.Machine.View(), time.Now()) {
		if p.Check == "rollout-stuck" {
			got = p.Detail
		}
	}
	if !strings.Contains(got, want) || want == "" && got != "" {
		f.t.Errorf("the problem is %q, want %q", got, want)
	}
}

func TestOnlyReportsAboutTheContentCount(t *testing.T) {
	withWaveFleet(t, 3, func(t *testing.T, f *waveFleet) {
		f.Must(f.start("canary=true,100%", v1.WaveRolloutRequest{MaxFailed: 5}))
		f.install(1) // it has no check
		f.passCheck(0, "other disks")
		f.expect("running: running 2", 2)
		f.failCheck(0, "other disks")
		f.expect("running: running 2", 2)
		f.failCheck(0, f.Machine.View().VersionContent(f.version(3)))
		f.expect("halted: halted 2", 2)
		f.mentions(f.show("h1"), "Halted:true")
	})
}

func TestAnEarlierErrorDoesNotCount(t *testing.T) {
	withWaveFleet(t, 1, func(t *testing.T, f *waveFleet) {
		f.attempt(0, "no boot", "")
		f.Must(f.start("100%", v1.WaveRolloutRequest{}))
		f.expect("running", 1)
		f.attempt(0, "no boot", "")
		f.expect("halted", 1)
	})
}

func TestAWaveOfToleratedFailuresEnds(t *testing.T) {
	withWaveFleet(t, 4, func(t *testing.T, f *waveFleet) {
		f.commit(offline(reportOf(f.hosts[3], "north", f.holding(2))))
		f.Must(f.start("canary=true,100%", v1.WaveRolloutRequest{MaxFailed: 1}))
		f.install(0, 1)
		f.expect("running: done 2, running 1", 3)
		f.attempt(2, "disk full", "")
		f.mentions(f.expect("completed", 4), "InNoWave:1")
	})
}

func TestAHaltHoldsMembersBackAndKeepsCounting(t *testing.T) {
	withWaveFleet(t, 3, func(t *testing.T, f *waveFleet) {
		f.Must(f.start("100%", v1.WaveRolloutRequest{}))
		f.install(2)
		f.attempt(1, "", "")
		f.attempt(0, "first", "")
		f.expect("halted", 2)
		poll := func(host int, target, check string) (offered, held bool) {
			v, r := f.Machine.View(), f.holding(2)
			r.Target, r.Check = target, check
			followed, _ := v.HostFollows(f.hosts[host], r.Follow)
			a := v.Assign(f.hosts[host], followed, []gallery.HostImage{r})
			return a.Offered(v) != nil, a.Held
		}
		f.mentions(fmt.Sprint(poll(1, "3.0.0", gallery.HostCheckNone)), "true true")
		f.mentions(fmt.Sprint(poll(1, "3.0.0", "")), "false false")               // an older agent
		f.mentions(fmt.Sprint(poll(2, "", gallery.HostCheckNone)), "false false") // the stored report is outdated
		f.attempt(1, "second", "")
		f.install(0)
		f.mentions(f.expect("halted: halted 3; 2 of its hosts failed", 3), "first", "second", "Failed:1 Recovered:1")
	})
}

func TestAWithdrawalKeepsTheSoak(t *testing.T) {
	withWaveFleet(t, 1, func(t *testing.T, f *waveFleet) {
		f.Must(f.start("100%", v1.WaveRolloutRequest{Soak: "10m"}))
		f.commit(reportOf(f.hosts[0], "north", f.holding(3, 1)))
		elapse(8 * time.Minute)
		f.Must(f.Galleries.RevokeVersion(f.Operator, f.version(1), "old"))
		elapse(time.Minute)
		f.install(0)
		elapse(time.Minute)
		f.expect("completed", 1)
	})
}

func TestTheClockOfAWave(t *testing.T) {
	withWaveFleet(t, 3, func(t *testing.T, f *waveFleet) {
		f.Must(f.start("canary=true,100%", v1.WaveRolloutRequest{Soak: "3h", Deadline: "2h", OnFailure: "abort"}))
		elapse(50 * time.Minute)
		f.install(0, 1)
		elapse(2 * time.Hour)
		f.expectStuck("")
		elapse(time.Hour + 40*time.Minute)
		f.stop(gallery.RolloutPaused)
		elapse(3 * time.Hour)
		f.Must(f.resume(nil))
		f.attempt(2, "", "01:00-05:00 UTC")
		elapse(3 * time.Hour)
		f.attempt(2, "", "")
		elapse(19 * time.Minute)
		f.expectStuck("")
		elapse(2 * time.Minute)
		f.expectStuck("wave 2 has taken over an hour")
		elapse(time.Hour)
		f.expect("aborted: done 2, aborted 1; a wave took longer than the deadline of 2h", 0)
		f.expectStuck("")
	})
}

func TestAFailedReplicaIsReportedAtOnce(t *testing.T) {
	withWaveFleet(t, 1, func(t *testing.T, f *waveFleet) {
		f.commit(reportOf(f.hosts[0], "south", f.holding(2)))
		f.Must(f.start("100%", v1.WaveRolloutRequest{}))
		f.expectStuck("")
		for _, r := range f.Machine.View().ReplicasOfRegion("south") {
			if !r.Whole() {
				f.Apply(&command.ReplicaFail{Replica: r.Key, Reason: gallery.ReasonStoreFull, Final: true})
			}
		}
		f.expectStuck("failed replica in south")
	})
}

func TestADoubtfulPlanHasWarnings(t *testing.T) {
	withWaveFleet(t, 6, func(t *testing.T, f *waveFleet) {
		for _, h := range f.hosts[2:] {
			f.commit(offline(reportOf(h, "north", f.holding(2))))
		}
		latest := f.holding(2)
		latest.Follow = "g/i/latest"
		clone := reportOf(f.hosts[0], "north", f.holding(2), latest)
		clone.Report.Agent.Duplicate = true
		f.commit(clone)
		for major := range uint32(2) {
			f.Must(f.Galleries.RevokeVersion(f.Operator, f.version(major+1), "old"))
		}
		for _, dryRun := range []bool{true, false} {
			r, _ := f.start("30%,ring=typo,100%", v1.WaveRolloutRequest{DryRun: dryRun})
			f.mentions(r.Warnings, "reports a check", "(ring=typo) matches no", "2 of the 2 online", "follow latest", "share the credential",
				"no version to return to in north")
		}
		f.stop(gallery.RolloutAborted)
		f.mentions(f.expect("aborted", 0).Warnings, "no version to return to")
	})
}

func TestTheOutcomeStaysWithTheVersion(t *testing.T) {
	withWaveFleet(t, 2, func(t *testing.T, f *waveFleet) {
		for _, major := range []uint32{1, 3, 2} {
			f.move(major)
		}
		f.Must(f.start("100%", v1.WaveRolloutRequest{OnFailure: "abort"}))
		f.passCheck(0, f.Machine.View().VersionContent(f.version(3)))
		f.failCheck(1, "")
		f.expect("aborted", 0)
		f.commit(reportOf(f.hosts[0], "north", f.holding(2)))
		c, _ := f.Galleries.Channel(f.Operator, f.stable)
		fallbacks, _ := f.Galleries.Fallbacks(f.Operator, f.version(2))
		f.mentions([]any{c, fallbacks}, "UndoneRollout:3.0.0", "Alias:stable Version:1.0.0")
		view := f.Machine.View()
		_, reason := view.Retention(f.image.Ref, gallery.RetentionPolicy{MaxVersions: 1}, time.Now()).Decide(view.Version(f.version(1)))
		f.mentions(reason, "fallback of channel stable")

		f.Must(f.Galleries.RevokeVersion(f.Operator, f.version(2), "bad"))
		f.Apply(&command.VersionDelete{Ref: f.version(2)})
		f.expect("aborted", 0)
		last, _ := f.Galleries.RevokeVersion(f.Operator, f.version(1), "bad")
		f.mentions(last.FallbackWarnings, "stable falls back to 3.0.0")

		f.Must(nil, f.Galleries.DeleteChannel(f.Operator, f.stable, resource.Write{}))
		holders, _ := f.Hosts.VersionHolders(f.Operator, f.version(3))
		v, _ := f.Galleries.Version(f.Operator, f.version(3))
		f.mentions([]any{holders, v.FailedRollout}, "Passed:1", "g/i/3.0.0 failed its rollout on stable", "stable]")
		f.Apply(&command.VersionDelete{Ref: f.version(3)})
		f.mentions(f.Machine.View().RolloutOutcome(f.version(3)), "FailedOn: Passed:0")
	})
}

func TestHostsOfLaterWavesAreNamedAsSuch(t *testing.T) {
	withWaveFleet(t, 5, func(t *testing.T, f *waveFleet) {
		f.Must(f.pin("h4", "2.0.0"))
		f.Must(f.start("canary=true,100%", v1.WaveRolloutRequest{}))
		f.install(0)
		f.failCheck(1, "")
		f.expect("halted", 2)
		list, _ := f.Hosts.Hosts(f.Operator, v1.HostQuery{})
		f.mentions(list.Counts, "Ready:4", "AwaitingRollout:2")
		f.mentions(f.show("h2"), "AwaitsRollout:3.0.0")
		f.stop(gallery.RolloutAborted)
		f.mentions(f.expect("aborted", 0), "InNoWave:0")
	})
}

func TestAnotherTenantsHostDoesNotCountAgainstAVersion(t *testing.T) {
	f := newFleet(t)
	sub := f.AddTenant("other")
	g, err := f.Galleries.UpdateGallery(f.Operator, f.image.Ref.GalleryRef, resource.Write{}, func(g *gallery.Gallery) error {
		g.Sharing.Mode = gallery.SharingGroups
		return nil
	})
	f.Must(nil, err)
	share := gallery.SharingUpdate{Operation: gallery.ShareAdd, Subscriptions: []gallery.SubscriptionID{sub}}
	f.Must(nil, f.Sharing.ShareGallery(f.Operator, g.Ref, share, resource.Write{}))
	shared, asOther := "shared:"+g.UniqueName(), resource.WithScope(f.Operator, resource.Scope{Subscription: sub})
	f.Must(f.Hosts.AddHost(asOther, v1.HostRequest{Name: "h", Scope: []string{shared}}))
	report := f.holding(1, 2)
	report.Follow, report.Target, report.Error = shared+"/i/stable", "2.0.0", "disk full"
	f.commit(reportOf(f.Machine.View().Host(gallery.HostRef{Subscription: sub, Name: "h"}), "north", report))
	if list, err := f.Hosts.Hosts(asOther, v1.HostQuery{}); err != nil || list.Counts.Failed != 1 {
		t.Fatalf("the other tenant's hosts: %+v, %v", list, err)
	}
	if got, err := f.Hosts.VersionHolders(f.Operator, f.version(2)); err != nil || got != (v1.Holders{Hosts: 1}) {
		t.Errorf("got %+v, %v, want one holder and no failure", got, err)
	}
}

func TestAnEventKeepsTheVerdictOfACheck(t *testing.T) {
	f := &waveFleet{fleet: newFleet(t)}
	const label = "check of version 2.0.0: "
	report, verdict := f.holding(1), strings.Repeat("v", 170)
	report.Target, report.Error = "2.0.0", label+strings.Repeat("firmware | ", 20)+verdict
	f.commit(reportOf(f.add("h", nil), "north", report))
	f.mentions(f.show("h").Events, "Error:"+label+verdict)
}
