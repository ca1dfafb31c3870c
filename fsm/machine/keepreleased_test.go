package machine_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

const releasePeriod = 100 * time.Hour

// deletable returns the patch numbers that a policy of one version would delete, if it spares the releases of stable.
func (r *harness) deletable() (patches []int) {
	v := r.m.View()
	policy := gallery.RetentionPolicy{MaxVersions: 1, KeepReleased: &[]gallery.ReleasePeriod{{Channel: "stable", Period: releasePeriod}}}
	retention := v.Retention(debian, policy, r.now)
	for _, row := range v.Versions(debian) {
		if action, _ := retention.Decide(row); action == gallery.RetentionDelete {
			patches = append(patches, int(row.Ref.Version.Patch))
		}
	}
	return patches
}

func (r *harness) wantDeletable(patches ...int) {
	r.t.Helper()
	if got := r.deletable(); !slices.Equal(got, patches) {
		r.t.Fatalf("the policy deletes %v, want %v", got, patches)
	}
}

func TestKeepReleasedCountsFromTheEndOfARelease(t *testing.T) {
	r := channelHarness(t, 7)
	r.do(setStable(1))
	r.now = r.now.Add(10 * releasePeriod)
	r.do(setStable(3))
	r.do(rollBackStable())
	r.now = r.now.Add(time.Hour)
	r.do(setStable(5))
	r.do(setStable(6))
	r.do(setStaging(7))
	r.wantDeletable(2, 4)
	r.now = r.now.Add(releasePeriod)
	r.wantDeletable(2, 3, 4)
	r.now = r.now.Add(time.Second)
	r.wantDeletable(1, 2, 3, 4)
}

func TestKeptReleaseStillShrinks(t *testing.T) {
	r := channelHarness(t, 4)
	for _, patch := range []int{1, 3, 4} {
		r.do(setStable(patch))
	}
	r.do(r.changeImage(func(i *gallery.Image) {
		i.Retention = gallery.RetentionPolicy{Keep: 1, MaxVersions: 1,
			KeepReleased: &[]gallery.ReleasePeriod{{Channel: "stable", Period: releasePeriod}}}
	}))
	r.do(&command.RetentionApply{Ref: versionRef(2), Do: gallery.RetentionDelete})
	r.do(&command.RetentionApply{Ref: versionRef(1), Do: gallery.RetentionShrink})
	r.refuse(gallery.ErrPrecondition, &command.RetentionApply{Ref: versionRef(1), Do: gallery.RetentionDelete})
}

func TestKeepReleasedSparesWhatATakeoverRestores(t *testing.T) {
	r := channelHarness(t, 6)
	r.do(setStable(1))
	r.now = r.now.Add(10 * releasePeriod)
	r.do(restoreChannel("stable", 6, 5, 3, 1))
	r.wantDeletable(2, 4)
	r.now = r.now.Add(releasePeriod + time.Second)
	r.wantDeletable(1, 2, 3, 4)
}

func TestKeepReleasedSparesWhatTheHistoryHasForgotten(t *testing.T) {
	r := channelHarness(t, 4)
	r.do(setStable(1))
	r.now = r.now.Add(time.Second)
	for i := range gallery.MaxChannelHistory + 1 {
		r.do(setStable(3 + i%2))
	}
	r.wantDeletable()
	r.now = r.now.Add(releasePeriod + time.Second)
	r.wantDeletable(1, 2)
}

// The rule reads only the history. This compares it with what the regions have really served.
func TestKeepReleasedSparesAllThatWasServed(t *testing.T) {
	const versions = 12
	deletions := 0
	for _, seed := range []uint64{1, 6, 12, 19} {
		r, random := channelHarness(t, versions), rand.New(rand.NewPCG(seed, 0))
		served := map[int]time.Time{}
		r.do(setStable(1))
		for step := range 300 {
			r.now = r.now.Add(time.Duration(random.IntN(1+int(seed))) * time.Hour) // with short steps, the history ends within the period
			v := r.m.View()
			for _, region := range v.Regions() {
				if row := v.ChannelPosition(v.Channel(debian, "stable"), region.Name, state.Owner).Current; row != nil {
					served[int(row.Ref.Version.Patch)] = r.now
				}
			}
			patch := 1 + random.IntN(versions)
			regions := [][]gallery.RegionName{nil, nil, {"a"}, {"b"}}[random.IntN(4)]
			undo := &command.VersionRevoke{Ref: versionRef(patch), Undo: true}
			choices := []command.Command{setStable(patch, regions...), setStable(patch), rollBackStable(regions...), revoke(patch), undo, undo}
			if step%50 == 49 {
				choices = []command.Command{&command.VersionDelete{Ref: versionRef(patch)}}
			}
			r.send(command.Header{}, choices[random.IntN(len(choices))]) // some are refused
			for _, patch := range r.deletable() {
				deletions++
				if age := r.now.Sub(served[patch]); age <= releasePeriod {
					t.Fatalf("seed %d, step %d: the policy deletes 1.0.%d, which was served %s ago", seed, step, patch, age)
				}
			}
		}
	}
	if deletions == 0 {
		t.Error("the policy has spared everything")
	}
}
