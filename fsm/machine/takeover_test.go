package machine_test

import (
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

func restoredStack(region gallery.RegionName, patches ...int) command.RestoredStack {
	s := command.RestoredStack{Region: region}
	for _, patch := range patches {
		s.Versions = append(s.Versions, versionRef(patch).Version)
	}
	return s
}

func restoreStable(stacks ...command.RestoredStack) *command.ChannelRestore {
	return &command.ChannelRestore{Image: debian, Name: "stable", Stacks: stacks}
}

func TestRestoredChannelRollsBackAsBefore(t *testing.T) {
	r := channelHarness(t, 5)
	r.do(setStable(1))
	r.do(setStable(2))
	r.do(revoke(5))
	r.refuse(gallery.ErrNotFound, restoreStable(restoredStack("", 5, 9, 1)))
	r.refuse(gallery.ErrInvalid, restoreStable(restoredStack("nowhere", 1)))
	if restoreStable(restoredStack("", 1, 1)).Check() == nil || restoreStable(restoredStack("b", 1), restoredStack("", 1)).Check() == nil {
		t.Error("a repeated version or a misplaced region is accepted")
	}
	r.wantResolved("stable", "2 2")

	r.do(restoreStable(restoredStack("", 3, 9, 5, 1), restoredStack("b", 4, 3, 9, 5, 1)))
	for _, want := range []string{"3 4", "3 3"} {
		r.wantResolved("stable", want)
		r.do(rollBackStable())
	}
	r.wantResolved("stable", "1 1")
}

func TestWithdrawalIsReversibleWithoutSoftDelete(t *testing.T) {
	r := channelHarness(t, 2)
	r.do(setStable(1))
	r.do(&command.ClusterSetGeneration{Generation: r.m.View().Index() + 1})
	r.refuse(gallery.ErrInUse, &command.VersionWithdraw{Ref: versionRef(1)})
	r.do(&command.VersionWithdraw{Ref: versionRef(1), LeaveChannels: true})
	r.wantResolved("1.0.1", "- -")
	r.do(setStable(2))
	r.refuse(gallery.ErrInUse, &command.VersionWithdraw{Ref: versionRef(2), LeaveChannels: true})

	deleted := r.m.View().DeletedVersion(versionRef(1))
	if kept := deleted.Expires.Sub(deleted.Deleted); kept != 30*24*time.Hour {
		t.Errorf("it is kept for %v", kept)
	}
	r.do(&command.VersionPut{Version: deleted.Version, Restore: true})
	r.wantResolved("1.0.1", "1 1")
}
