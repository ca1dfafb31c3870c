package machine_test

import (
	"strings"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/internal/feature"
)

func setStaging(patch int, regions ...gallery.RegionName) *command.ChannelSet {
	c := setStable(patch, regions...)
	c.Name = "staging"
	return c
}

func rollBackStaging(regions ...gallery.RegionName) *command.ChannelRollback {
	return &command.ChannelRollback{Image: debian, Name: "staging", Regions: regions}
}

func requireStaging() *command.ChannelSet {
	return &command.ChannelSet{Image: debian, Name: "stable", SetRequired: true, Required: "staging"}
}

// refuseRelease checks that stable takes a version neither at once nor in waves.
func (r *harness) refuseRelease(patch int, why string) {
	r.t.Helper()
	start := &command.RolloutStart{Of: command.RolloutTarget{Image: debian, Channel: "stable"}, Version: versionRef(patch).Version,
		Plan: gallery.RolloutPlan{Waves: []gallery.Wave{"100%"}}}
	for _, c := range []command.Command{setStable(patch), start} {
		if err := r.refuse(gallery.ErrConflict, c); !strings.Contains(err.Message, why) {
			r.t.Errorf("%s: got %v, want %q", c.Kind(), err, why)
		}
	}
}

func TestRequiredChannelMustHaveServed(t *testing.T) {
	r := channelHarness(t, 5)
	r.do(setStable(1))
	r.do(requireStaging())
	r.refuseRelease(2, "does not exist")
	r.do(setStaging(2))
	r.refuseRelease(3, "has not served 1.0.3")

	r.do(setStaging(3))
	r.do(setStable(3, "a"))
	r.do(rollBackStaging("b"))
	r.refuseRelease(3, "has rolled back 1.0.3") // although stable has it in one region
	r.do(setStaging(3))
	r.do(setStable(3))

	r.do(setStaging(4))
	r.do(revoke(4))
	r.do(setStaging(5))
	r.do(&command.VersionRevoke{Ref: versionRef(4), Undo: true})
	r.do(setStable(4))
	r.do(setStable(2)) // staging has moved on
	r.wantResolved("stable", "2 2")
}

func TestRequiredChannelBlocksNoWayBack(t *testing.T) {
	r := channelHarness(t, 4)
	for patch := 1; patch <= 4; patch++ {
		r.do(setStable(patch))
	}
	r.do(requireStaging())
	r.do(rollBackStable())
	r.do(revoke(3))
	r.wantResolved("stable", "2 2")
	r.do(setStable(1))
	r.refuseRelease(4, "does not exist")
}

func TestRequiredChannelIgnoresAnEarlierVersionOfTheSameNumber(t *testing.T) {
	r := channelHarness(t, 3)
	r.do(setStable(1))
	r.do(requireStaging())
	r.do(setStaging(2))
	r.do(setStaging(3))
	r.do(&command.VersionDelete{Ref: versionRef(2)})
	r.now = r.now.Add(time.Second)
	r.do(&command.VersionPut{Version: version(2, r.publish(9, 1), "a", "a", "b")})
	r.refuseRelease(2, "has not served")
}

func restoreChannel(name gallery.ChannelName, patches ...int) *command.ChannelRestore {
	var stack command.RestoredStack
	for _, patch := range patches {
		stack.Versions = append(stack.Versions, versionRef(patch).Version)
	}
	return &command.ChannelRestore{Image: debian, Name: name, Stacks: []command.RestoredStack{stack}}
}

func TestTakeoverKeepsWhatARequiredChannelHasDecided(t *testing.T) {
	r := channelHarness(t, 5)
	r.do(setStable(1))
	r.do(setStaging(1))
	r.do(setStaging(2))

	r.now = r.now.Add(time.Second)
	r.do(&command.ClusterSetGeneration{Generation: r.index})
	r.do(restoreChannel("staging", 4, 3, 1))
	restore := restoreChannel("stable", 5, 1)
	restore.Required = "staging"
	r.do(restore)
	r.do(restoreChannel("stable", 1))
	r.refuseRelease(2, "has not served") // it was rolled back after the backup
	r.do(setStable(3))
}

func TestChannelRightsAndRequirementsWaitForTheClusterVersion(t *testing.T) {
	periods := &[]gallery.ReleasePeriod{{Channel: "stable", Period: gallery.MinRetentionAge}}
	for _, c := range []command.Command{
		requireStaging(),
		&command.ChannelRestore{Required: "staging"},
		&command.ImagePut{Image: gallery.Image{Retention: gallery.RetentionPolicy{KeepReleased: periods}}},
		&command.AssignmentPut{Assignment: gallery.RoleAssignment{Role: rbac.ChannelPromoter}},
	} {
		if got := command.Needs(command.Header{}, c); got != feature.ChannelRoles {
			t.Errorf("%s needs cluster version %d", c.Kind(), got)
		}
	}
}
