package service_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/controller/leader"
	"loggia/node/status"
	"loggia/testing/harness/signer"
)

// waveFleet has a leader, the version 3.0.0 and the hosts h0, h1 and so on, which have 2.0.0. h0 and h1 are canaries.
type waveFleet struct {
	fleet
	stable resource.ChannelRef
	hosts  []*gallery.Host
	resign func()
}

func (*waveFleet) ExpiryHeld(context.Context) (bool, error) { return false, nil }

func withWaveFleet(t *testing.T, hosts int, test func(*testing.T, *waveFleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &waveFleet{fleet: newFleet(t)}
		f.stable = resource.ChannelRef{Image: f.image.Ref, Name: "stable"}
		putInRegions(f.Cluster, f.image, 3, "north", "south") // not complete in south
		for i := range hosts {
			f.hosts = append(f.hosts, f.add(fmt.Sprint("h", i), map[string]string{"canary": fmt.Sprint(i < 2)}))
			f.commit(reportOf(f.hosts[i], "north", f.holding(2)))
		}
		f.lead()
		test(t, f)
	})
}

// elapse lets virtual time pass.
func elapse(d time.Duration) { time.Sleep(d) }

func (f *waveFleet) lead() {
	ctx, cancel := context.WithCancel(f.t.Context())
	f.resign = cancel
	go leader.New(leader.Options{State: f.Machine, Writer: f, Clock: steady.System{}, Log: slog.New(slog.DiscardHandler)}).DriveRollouts(ctx)
}

func (f *waveFleet) start(waves string, r v1.WaveRolloutRequest) (v1.WaveRollout, error) {
	if r.Waves = strings.Split(waves, ","); r.Version == "" {
		r.Version = "3.0.0"
	}
	return f.Hosts.StartRollout(f.Operator, f.stable, resource.Write{}, r)
}

func (f *waveFleet) stop(to gallery.RolloutState) {
	f.Must(f.Hosts.StopRollout(f.Operator, f.stable, resource.Write{}, to))
}

func (f *waveFleet) resume(maxFailed *int) (v1.WaveRollout, error) {
	return f.Hosts.ResumeRollout(f.Operator, f.stable, resource.Write{}, v1.RolloutResume{MaxFailed: maxFailed})
}

func (f *waveFleet) pin(host, version string) (v1.Host, error) {
	return f.Hosts.PinHost(f.Operator, host, "g/i", &v1.HostPinRequest{Version: version})
}

// lookup resolves the channel for a host, or for the operator if the id is empty.
func (f *waveFleet) lookup(host gallery.HostID, region gallery.RegionName) uint32 {
	v, _ := f.Galleries.SelectVersion(authn.With(f.Operator, authn.Principal{Host: host}), f.image.Ref,
		gallery.Selector{Channel: "stable"}, region)
	return v.Ref.Version.Major
}

func (f *waveFleet) offered() (hosts []int) {
	for i, h := range f.hosts {
		if f.lookup(h.ID, "north") == 3 {
			hosts = append(hosts, i)
		}
	}
	return hosts
}

func (f *waveFleet) install(hosts ...int) {
	for _, i := range hosts {
		f.commit(reportOf(f.hosts[i], "north", f.holding(3, 2)))
	}
}

func (f *waveFleet) attempt(host int, failure, window string) {
	r := f.holding(2)
	r.Target, r.Error, r.Window = "3.0.0", failure, window
	change := reportOf(f.hosts[host], "north", r)
	change.Report.Agent.Learns, change.Report.Agent.Retry = true, f.Machine.View().Host(f.hosts[host].Ref).Retry
	f.commit(change)
}

// expect lets the leader act, and checks the start of "STATE: WAVE-STATE HOSTS, ...; NOTE" and how many hosts get 3.0.0.
func (f *waveFleet) expect(want string, offered int) v1.WaveRollout {
	f.t.Helper()
	elapse(time.Second)
	r, err := f.Hosts.WaveRollout(f.Operator, f.stable)
	f.Must(nil, err)
	var waves []string
	for _, w := range r.Waves {
		waves = append(waves, fmt.Sprint(w.State, " ", w.Hosts))
	}
	if got := r.State + ": " + strings.Join(waves, ", ") + "; " + r.Note; !strings.HasPrefix(got, want) || len(f.offered()) != offered {
		f.t.Fatalf("got %q for the hosts %v, want %q for %d", got, f.offered(), want, offered)
	}
	if moved := f.lookup("", "north") == 3; moved != (r.State == v1.RolloutCompleted) {
		f.t.Fatalf("the rollout is %s, and others get version %d", r.State, f.lookup("", "north"))
	}
	return r
}

// refused returns a check for the result of a call.
func (f *waveFleet) refused(kind gallery.Kind, text string) func(any, error) {
	return func(_ any, err error) {
		f.t.Helper()
		if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
			f.t.Errorf("got %v, want %s with %q", err, kind, text)
		}
	}
}

func (f *waveFleet) try(c command.Command) (any, error) {
	result, err := f.Propose(f.Operator, command.Header{Time: time.Now()}, c)
	return nil, errors.Join(err, result.Failure())
}

func TestRolloutGoesThroughItsWaves(t *testing.T) {
	withWaveFleet(t, 12, func(t *testing.T, f *waveFleet) {
		const waves = "canary=true,5%,30%,100%"
		f.commit(offline(reportOf(f.hosts[1], "north", f.holding(2))), offline(reportOf(f.hosts[10], "north", f.holding(2))))
		f.Must(f.pin("h11", "2.0.0"))
		planned, err := f.start(waves, v1.WaveRolloutRequest{DryRun: true})
		if err != nil || planned.State != v1.RolloutPlanned || planned.Offline != 2 || planned.Pinned != 1 || f.offered() != nil {
			t.Fatalf("dry run: %+v, %v", planned, err)
		}
		f.Must(f.start(waves, v1.WaveRolloutRequest{Soak: "10m"}))
		f.expect("running: running 1, pending 0, pending 3, pending 5;", 1)
		elapse(time.Hour)
		f.install(0)
		elapse(9 * time.Minute)
		f.expect("running: soaking 1", 1)
		all, _ := f.Hosts.Rollouts(f.Operator, v1.HostQuery{})
		if want := (v1.HostCounts{Total: 11, Ready: 1, Updating: 8, Offline: 2}); len(all[0].ByWanted) != 1 ||
			all[0].ByWanted["3.0.0"] != want || all[0].Counts.Ready != 1 || all[0].Counts.Pinned != 1 {
			t.Errorf("/v1/rollouts: %+v", all)
		}
		elapse(time.Minute)
		if r := f.expect("running: done 1, skipped 0, running 3", 4); !slices.Equal(r.Waves[2].Names, planned.Waves[2].Names) {
			t.Errorf("the wave has %v, and the dry run had %v", r.Waves[2].Names, planned.Waves[2].Names)
		}
		f.commit(reportOf(f.hosts[1], "north", f.holding(2)))
		f.install(f.offered()...)
		f.expect("running: done 1, skipped 0, soaking 3, pending 6", 4)

		f.resign()
		elapse(time.Hour)
		f.lead()
		elapse(3 * time.Minute)
		f.expect("running: done 1, skipped 0, soaking 3", 4) // the new leader cannot know yet that a host is silent
		elapse(time.Minute)
		f.expect("running: done 1, skipped 0, done 3, running 6", 10)
		f.install(f.offered()...)
		elapse(10 * time.Minute)
		r, v := f.expect("completed: done 1, skipped 0, done 3, done 6", 11), f.Machine.View()
		if move := v.Channel(f.image.Ref, "stable").History[0]; move.By != r.StartedBy || v.RolloutMembers(v.Rollouts()[0]) != nil {
			t.Errorf("members are left, or the move is not by %s: %+v", r.StartedBy, move)
		}
		f.refused(gallery.ErrConflict, "is completed")(f.Hosts.StopRollout(f.Operator, f.stable, resource.Write{}, gallery.RolloutAborted))
	})
}

func TestFailuresAccumulateAndHalt(t *testing.T) {
	withWaveFleet(t, 4, func(t *testing.T, f *waveFleet) {
		f.Must(f.start("canary=true,100%", v1.WaveRolloutRequest{MaxFailed: 1, Soak: "1m"}))
		f.attempt(0, "check failed", "")
		f.expect("running: running 2", 2)
		f.install(0, 1)
		elapse(time.Minute)
		f.expect("running: done 2, running 2", 4)
		f.install(2, 3)
		f.expect("running: done 2, soaking 2", 4)
		f.commit(offline(reportOf(f.hosts[1], "north", f.holding(3))))
		elapse(time.Hour)
		r := f.expect("halted: done 2, halted 2; 2 of its hosts failed", 4)
		if got := fmt.Sprint(r.Failures, status.Problems(f.Machine.View(), time.Now())); !strings.Contains(got, "3.0.0 is halted") ||
			!strings.HasPrefix(got, "[{h0 check failed} {h1 it went offline}]") {
			t.Errorf("failures and problems: %s", got)
		}
		f.stop(gallery.RolloutPaused)
		f.attempt(2, "disk full", "")
		f.refused(gallery.ErrConflict, "--max-failed 2")(f.resume(nil))
		f.refused(gallery.ErrNotAllowed, "too old")(f.Hosts.RetryHost(f.Operator, "h1"))
		f.Must(f.Hosts.RetryHost(f.Operator, "h2"))
		f.Must(f.resume(nil))
		f.expect("running: done 2, running 2", 4)
		f.attempt(2, "disk full", "")
		f.expect("halted", 4)
		var events []string
		for _, e := range f.show("h2").Events {
			events = append(events, e.Kind+" "+e.Version)
		}
		if got := strings.Join(events, ","); got != "failed 3.0.0,retried ,failed 3.0.0,switched 2.0.0,switched 3.0.0,switched 2.0.0,online " {
			t.Errorf("events: %s", got)
		}
		f.Must(f.resume(new(2)))
		elapse(time.Minute)
		f.expect("completed", 4)
	})
}

func TestManyLongFailuresAbort(t *testing.T) {
	withWaveFleet(t, 100, func(t *testing.T, f *waveFleet) {
		f.resign()
		f.Must(f.start("100%", v1.WaveRolloutRequest{MaxFailed: 99, OnFailure: "abort"}))
		for i := range f.hosts {
			f.attempt(i, strings.Repeat("e", gallery.MaxHostError), "")
		}
		f.lead()
		if r := f.expect("aborted: aborted 100; 100 of its hosts failed", 0); len(r.Failures) != gallery.MaxRolloutFailures {
			t.Errorf("%d failures are kept", len(r.Failures))
		}
	})
}

func TestAWaveNeedsAReadyHost(t *testing.T) {
	withWaveFleet(t, 3, func(t *testing.T, f *waveFleet) {
		label := func(host string) {
			f.Must(f.Hosts.PatchHost(f.Operator, host, resource.Write{}, v1.HostPatch{Labels: &map[string]string{"ring": "a"}}))
		}
		f.Must(f.start("ring=a,100%", v1.WaveRolloutRequest{MaxFailed: 5}))
		f.expect("running: waiting 0, pending 3; waiting for a host", 0)
		label("h0")
		f.expect("running: running 1", 1)
		f.attempt(0, "check failed", "")
		f.expect("halted: halted 1, pending 2; 1 of its hosts failed, including all of the first wave", 1)
		f.refused(gallery.ErrConflict, "no limit")(f.resume(new(9)))
		f.Must(nil, f.Hosts.DeleteHost(f.Operator, "h0", resource.Write{}))
		f.Must(f.resume(nil))
		f.expect("running: waiting 0, pending 2; waiting for a host", 0)
		label("h1")
		f.expect("running: running 1", 1)
		label("h2")
		f.expect("running: running 1", 1)
		f.install(1)
		f.expect("running: done 1, running 1", 2)
		f.Must(f.pin("h2", "2.0.0"))
		f.expect("completed", 2)
	})
}

func TestAStoppedRolloutReachesNoFurtherHost(t *testing.T) {
	withWaveFleet(t, 4, func(t *testing.T, f *waveFleet) {
		f.commit(reportOf(f.hosts[3], "south", f.holding(2)))
		f.Must(f.start("100%", v1.WaveRolloutRequest{}))
		f.install(0)
		f.attempt(1, "", "")
		f.attempt(2, "", "01:00-05:00 UTC")
		if f.expect("running: running 4; waiting for the version to be replicated to south", 4); f.lookup(f.hosts[3].ID, "south") != 2 {
			t.Error("south offers a version that it lacks")
		}
		f.stop(gallery.RolloutPaused)
		finishInSouth(f.Cluster)
		if r := f.expect("paused", 2); r.Waves[0].Ready != 1 {
			t.Errorf("hosts with the old version count as ready: %+v", r)
		}
		f.Must(f.resume(nil))
		f.expect("running: running 4; waiting for the download window of 1", 4)
		f.Apply(&command.ClusterSetGeneration{Generation: 9})
		f.expect("paused: paused 4; the cluster was restored", 1)
		f.stop(gallery.RolloutAborted)
		f.stop(gallery.RolloutAborted)
		f.expect("aborted", 0)
	})
}

func TestOtherCommandsAbortARollout(t *testing.T) {
	withWaveFleet(t, 1, func(t *testing.T, f *waveFleet) {
		f.Must(f.start("100%", v1.WaveRolloutRequest{}))
		f.refused(gallery.ErrConflict, "one at a time")(f.start("100%", v1.WaveRolloutRequest{Version: "1.0.0"}))
		f.refused(gallery.ErrNotFound, "no such version")(f.start("100%", v1.WaveRolloutRequest{Version: "9.0.0", DryRun: true}))
		f.refused(gallery.ErrInUse, "rolling out")(f.try(&command.VersionDelete{Ref: f.version(3)}))
		c, err := f.Galleries.RollbackChannel(f.Operator, f.stable, resource.Write{}, v1.ChannelRollback{})
		if f.expect("aborted: aborted 1; the channel was rolled back", 0); err != nil || c.AbortedRollout != "3.0.0" || f.lookup("", "") != 2 {
			t.Errorf("rollback: %+v, %v", c, err)
		}
		f.Must(f.start("100%", v1.WaveRolloutRequest{}))
		etag := f.Machine.View().Channel(f.image.Ref, "stable").ETag
		f.stop(gallery.RolloutAborted)
		f.refused(gallery.ErrPrecondition, "")(f.try(&command.ChannelRollback{Image: f.image.Ref, Name: "stable", If: command.Precondition{ETag: etag}}))
		f.Must(f.start("100%", v1.WaveRolloutRequest{}))
		f.move(2)
		f.expect("aborted: aborted 1; the channel was set", 0)
		f.Must(f.start("100%", v1.WaveRolloutRequest{}))
		if v, err := f.Galleries.RevokeVersion(f.Operator, f.version(3), "bad"); err != nil || len(v.AbortedRollouts) != 1 {
			t.Errorf("revocation: %v, %v", v.AbortedRollouts, err)
		}
		f.refused(gallery.ErrRevoked, "bad")(f.start("100%", v1.WaveRolloutRequest{}))
		f.Must(f.Galleries.UndoRevocation(f.Operator, f.version(3)))
		f.expect("aborted: aborted 1; the version was revoked", 0)
		f.Must(f.start("100%", v1.WaveRolloutRequest{}))
		f.Must(f.pin("h0", "1.0.0"))
		f.Must(nil, f.Galleries.DeleteChannel(f.Operator, f.stable, resource.Write{}))
		if all, err := f.Hosts.WaveRollouts(f.Operator); all != nil || err != nil || f.show("h0").Pins != nil {
			t.Errorf("the channel has left %+v, %v and %v", all, err, f.show("h0").Pins)
		}
	})
}

func TestRolloutObeysTheChannel(t *testing.T) {
	withWaveFleet(t, 2, func(t *testing.T, f *waveFleet) {
		refused := func(version string, kind gallery.Kind, text string) {
			t.Helper()
			for _, dryRun := range []bool{true, false} {
				f.refused(kind, text)(f.start("100%", v1.WaveRolloutRequest{Version: version, DryRun: dryRun}))
			}
		}
		putInRegions(f.Cluster, f.image, 4, "north")
		f.commit(offline(reportOf(f.hosts[1], "south", f.holding(2))))
		refused("4.0.0", gallery.ErrInvalid, "not replicated to south")
		refused("2.0.0", gallery.ErrConflict, "already")
		refused("9.0.0", gallery.ErrNotFound, "no such version")

		key := signer.New(t)
		sign := func(major uint32) *command.SignatureDelete {
			v := f.Machine.View().Version(f.version(major))
			add := &command.SignatureAdd{Version: v.Ref, Published: v.Created, Disks: []gallery.DiskID{v.Disks[0].Disk}, Bundle: key.Sign([]byte("s"))}
			f.Apply(add)
			return &command.SignatureDelete{Version: v.Ref, ID: add.ID()}
		}
		requireKey := &command.ChannelSet{Image: f.image.Ref, Name: "stable", SetKey: true, Key: string(key.Public.PEM())}
		sign(2)
		f.Must(f.pin("h0", "1.0.0"))
		f.refused(gallery.ErrConflict, "pinned to 1.0.0")(f.try(requireKey))
		f.Must(f.Hosts.PinHost(f.Operator, "h0", "g/i", nil))
		f.Apply(requireKey)
		f.refused(gallery.ErrVerification, "not signed")(f.pin("h0", "1.0.0"))
		refused("3.0.0", gallery.ErrVerification, "not signed")
		unsign := sign(3)
		f.Must(f.start("100%", v1.WaveRolloutRequest{}))
		f.refused(gallery.ErrConflict, "rolling out 3.0.0")(f.try(unsign))

		f.Apply(&command.LockPut{Lock: gallery.Lock{Scope: f.image.Scope(), Name: "freeze", Level: "ReadOnly"}})
		f.install(0)
		f.expect("halted: halted 1; its next step was refused", 1)
		f.refused(gallery.ErrLocked, "freeze")(f.resume(nil))
		f.stop(gallery.RolloutAborted)
		refused("3.0.0", gallery.ErrLocked, "freeze")
	})
}

func TestPins(t *testing.T) {
	withWaveFleet(t, 2, func(t *testing.T, f *waveFleet) {
		expect := func(major uint32, pinned bool) {
			t.Helper()
			got, image := f.lookup(f.hosts[0].ID, "north"), f.show("h0").Images[0]
			if got != major || image.Wanted != fmt.Sprint(major, ".0.0") || image.Pinned != pinned || f.lookup(f.hosts[1].ID, "north") != 2 {
				t.Errorf("the host gets version %d and shows %+v, want %d", got, image, major)
			}
		}
		f.Apply(&command.ChannelSet{Image: f.image.Ref, Name: "beta", Version: &gallery.Version{Major: 3}})
		f.refused(gallery.ErrConflict, "has not served 3.0.0")(f.pin("h0", "3.0.0"))
		f.refused(gallery.ErrNotFound, "no such image")(f.Hosts.PinHost(f.Operator, "h0", "g/typo", nil))
		f.refused(gallery.ErrInvalid, "is shared")(f.Hosts.PinHost(f.Operator, "h0", "community:g/i", nil))
		f.Must(f.pin("h0", "1.0.0"))
		f.Must(f.Hosts.PatchHost(f.Operator, "h0", resource.Write{}, v1.HostPatch{Labels: &map[string]string{}}))
		expect(1, true)
		f.refused(gallery.ErrInUse, "pinned")(f.try(&command.VersionDelete{Ref: f.version(1)}))
		f.Must(f.Galleries.RevokeVersion(f.Operator, f.version(1), "bad"))
		expect(2, false)
		f.Apply(&command.VersionDelete{Ref: f.version(1)})
		elapse(time.Second)
		putInRegions(f.Cluster, f.image, 1, "north")
		expect(2, false)
		f.refused(gallery.ErrConflict, "has not served 1.0.0")(f.pin("h0", "1.0.0"))
	})
}

func TestRolloutMeetsTroubledHosts(t *testing.T) {
	withWaveFleet(t, 2, func(t *testing.T, f *waveFleet) {
		untidy := f.holding(2, 1)
		untidy.Error = "cannot remove 1.0.0"
		f.commit(reportOf(f.hosts[0], "north", untidy), reportOf(f.hosts[1], "gone", f.holding(2)))
		f.refused(gallery.ErrInvalid, "h1 is in the region gone")(f.start("100%", v1.WaveRolloutRequest{}))
		f.Must(f.pin("h1", "2.0.0"))
		f.Must(f.start("100%", v1.WaveRolloutRequest{}))
		f.expect("running: running 1", 1)

		f.Must(nil, f.Hosts.DeleteHost(f.Operator, "h0", resource.Write{}))
		f.Apply(&command.HostPut{Host: *f.hosts[0]}) // a host that joins with its old secret gets its old id
		f.expect("running: waiting 0", 0)
	})
}

func TestSoftDeleteKeepsAnAbort(t *testing.T) {
	withWaveFleet(t, 1, func(t *testing.T, f *waveFleet) {
		f.Must(f.Galleries.UpdateGallery(f.Operator, f.image.Ref.GalleryRef, resource.Write{}, func(g *gallery.Gallery) error {
			g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true}
			return nil
		}))
		f.Must(f.start("100%", v1.WaveRolloutRequest{}))
		f.stop(gallery.RolloutAborted)
		for i, c := range []command.Command{&command.VersionDelete{Ref: f.version(3)}, &command.VersionPurge{Ref: f.version(3)}} {
			if f.Apply(c); len(f.expect("aborted", 0).Aborted) != 1-i {
				t.Errorf("after %s: %+v", c.Kind(), f.expect("aborted", 0))
			}
		}
	})
}

func TestAHostCountsForWhatItsPatternMatches(t *testing.T) {
	f := newFleet(t)
	for name, patterns := range map[string]string{"matches": "x/*/beta G/*/stable", "other": "g/*/beta"} {
		change := reportOf(f.add(name, nil), "north")
		change.Report.Agent.Patterns = patterns
		f.commit(change)
	}
	got, err := f.Hosts.Rollouts(f.Operator, v1.HostQuery{Image: "g/i/stable"})
	if err != nil || len(got) != 1 || got[0].ByWanted["2.0.0"] != (v1.HostCounts{Total: 1, Updating: 1}) {
		t.Errorf("got %+v, %v", got, err)
	}
}
