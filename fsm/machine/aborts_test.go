package machine_test

import (
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func (r *harness) startRollout(patch int) {
	r.now = r.now.Add(time.Second)
	r.do(&command.RolloutStart{Of: command.RolloutTarget{Image: debian, Channel: "stable"}, Version: versionRef(patch).Version,
		Plan: gallery.RolloutPlan{Waves: []gallery.Wave{"100%"}}})
}

func (r *harness) stopRollout(to gallery.RolloutState, cause gallery.RolloutCause) {
	r.do(&command.RolloutStop{Of: command.RolloutTarget{Image: debian, Channel: "stable"}, State: to, Cause: cause})
	r.now = r.now.Add(time.Second)
}

// failRelease releases 1.0.1 and 1.0.2, and lets the rollout of 1.0.3 abort itself.
func (r *harness) failRelease() {
	r.do(setStable(1))
	r.do(setStable(2))
	r.startRollout(3)
	r.stopRollout(gallery.RolloutAborted, gallery.RolloutByFailures)
}

func TestLatestSkipsAFailedVersion(t *testing.T) {
	r := channelHarness(t, 3)
	r.failRelease()
	r.wantResolved("latest", "2 2")
	r.startRollout(3)
	r.wantResolved("latest", "2 2")
	r.stopRollout(gallery.RolloutAborted, gallery.RolloutByRequest)

	r.do(revoke(2))
	r.wantResolved("latest", "1 1")
	r.do(revoke(1))
	r.wantResolved("latest", "3 3")
	r.do(&command.VersionRevoke{Ref: versionRef(2), Undo: true})
	r.wantResolved("latest", "2 2")

	r.do(&command.ChannelSet{Image: debian, Name: "canary", Version: new(versionRef(3).Version)})
	r.wantResolved("latest", "3 3")
}

func TestOnlyTheAbortOfAFailedRolloutMovesLatest(t *testing.T) {
	r := channelHarness(t, 2)
	r.do(setStable(1))
	r.startRollout(2)
	r.stopRollout(gallery.RolloutAborted, gallery.RolloutByRequest)
	r.wantResolved("latest", "2 2")
	r.startRollout(2)
	r.stopRollout(gallery.RolloutHalted, gallery.RolloutByFailures)
	r.wantResolved("latest", "2 2")
	r.do(rollBackStable())
	r.wantResolved("latest", "1 1")
	r.do(&command.ChannelRestore{Image: debian, Name: "stable",
		Stacks: []command.RestoredStack{{Versions: []gallery.Version{versionRef(2).Version, versionRef(1).Version}}}})
	r.wantResolved("latest", "2 2")
}

func TestRetentionAndNewSitesFollowTheLatestThatSkips(t *testing.T) {
	r := channelHarness(t, 3)
	r.failRelease()
	r.do(&command.ChannelDelete{Image: debian, Name: "stable"})
	v := r.m.View()
	retention := v.Retention(debian, gallery.RetentionPolicy{MaxAge: time.Hour}, r.now.Add(24*time.Hour))
	for patch, want := range map[int]gallery.RetentionAction{1: gallery.RetentionKeep, 2: gallery.RetentionKeep, 3: gallery.RetentionDelete} {
		if d := retention.Evaluate(v.Version(versionRef(patch))); d.Action != want || d.Blocked != "" {
			t.Errorf("1.0.%d: got %+v, want %s", patch, d, want)
		}
	}
	if needs := v.VersionNeeds(v.Image(debian), "b", r.now); needs[1].Needed == "" || needs[1].Rank != 1 {
		t.Errorf("a new site does not need 1.0.2: %+v", needs)
	}
	if !v.ExcludedInEffect(v.Version(versionRef(3)), "a", state.Consumer) {
		t.Error("consumers are not told that latest skips 1.0.3")
	}
}

func TestRollbackAfterAnAbortNeedsTheETag(t *testing.T) {
	r := channelHarness(t, 3)
	r.failRelease()
	r.refuse(gallery.ErrConflict, rollBackStable())
	r.refuse(gallery.ErrConflict, rollBackStable("a"))
	informed := rollBackStable()
	informed.If.ETag = r.m.View().Channel(debian, "stable").ETag
	r.do(informed)
	r.wantResolved("stable", "1 1")

	r.failRelease()
	r.do(setStable(2))
	r.do(rollBackStable())
	r.wantResolved("stable", "1 1")
}

func TestAnEarlierAbortCountsAfterTheUpgrade(t *testing.T) {
	for want, released := range map[string]bool{"2 2": false, "3 3": true} {
		r := newHarness(t)
		r.bootstrapAt(feature.SkippedFailures-1, "a", "b")
		for patch := 1; patch <= 3; patch++ {
			r.putPending(patch)
			r.replicate(patch, key(disk(patch), "b", 1), 2)
		}
		r.failRelease()
		r.do(rollBackStable())
		r.wantResolved("latest", "3 3")
		if released {
			r.do(setStable(3, "a"))
		}
		r.do(&command.ClusterSetVersion{Version: feature.SkippedFailures})
		r.wantResolved("latest", want)
	}
}
