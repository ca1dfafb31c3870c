package machine_test

import (
	"testing"

	"loggia/fsm/command"
)

func TestLatestFollowsNumbersAndExclusions(t *testing.T) {
	r := channelHarness(t, 10)
	r.putPending(11)
	r.wantResolved("latest", "11 10") // by number, and only where a replica is complete
	r.do(revoke(11))
	r.wantResolved("latest", "10 10")

	exclude := func(everywhere bool, inA *bool) {
		row := version(10, "", "a", "a", "b")
		row.Disks = r.m.View().Version(versionRef(10)).Disks
		row.Publishing.ExcludeFromLatest = everywhere
		row.Publishing.TargetRegions[0].ExcludeFromLatest = inA
		r.do(&command.VersionPut{Version: row})
	}
	exclude(true, nil)
	r.wantResolved("latest", "9 9")
	exclude(false, new(true))
	r.wantResolved("latest", "9 10")
	exclude(true, new(false))
	r.wantResolved("latest", "10 9")
}
