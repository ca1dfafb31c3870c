package machine_test

import (
	"testing"

	"loggia/fsm/command"
)

func TestChannelWithoutVersion(t *testing.T) {
	r := channelHarness(t, 1)
	r.do(&command.ChannelSet{Image: debian, Name: "stable", SetKey: true, If: command.Precondition{Absent: true}})
	r.wantResolved("stable", "- -")
	r.do(setStable(1, "a"))
	r.wantResolved("stable", "1 -")
}
