package hostview

import (
	"strings"

	"loggia/fsm/command"
	"loggia/gallery"
)

// floorRelease is the oldest release whose agents are not marked. A test asserts that it parses.
var floorRelease, _ = gallery.ParseVersion(command.FloorRelease)

// isOldAgent reports whether an agent's build, such as v0.9.0 or v0.9.0-3-g1a2b3c4, is older than floorRelease. The result
// only marks a host, and must never refuse one: an agent that is not served would not learn of revocations. A build that
// names no release, such as dev or the pseudo-version of an untagged commit, is not old.
func isOldAgent(build string) bool {
	number := strings.TrimPrefix(build, "v")
	if end := strings.IndexAny(number, "-+"); end >= 0 {
		number = number[:end]
	}
	release, err := gallery.ParseVersion(number)
	return err == nil && release != (gallery.Version{}) && release.Compare(floorRelease) < 0
}
