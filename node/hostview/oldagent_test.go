package hostview

import (
	"testing"

	"loggia/fsm/command"
)

func TestOnlyReleasesBelowTheFloorAreOld(t *testing.T) {
	for build, want := range map[string]bool{
		"0.4.0": true, "v0.9.0": true, "v0.10.0-3-g1a2b3c4-dirty": true, "v0.10.0+dirty": true,
		command.FloorRelease: false, "v" + command.FloorRelease + "-dirty": false, "v0.100.0": false, "99.0.0": false,
		"": false, "dev": false, "5e80981e": false, "v0.0.0-20270105203900-5e80981e1a2b": false,
	} {
		if got := isOldAgent(build); got != want {
			t.Errorf("%q is old: %v", build, got)
		}
	}
}
