package apply

import (
	"fmt"
	"testing"

	"loggia/api/client"
	"loggia/api/v1"
)

func TestChannelsMoveAfterThoseThatTheyRequire(t *testing.T) {
	c := newCluster(t)
	stages := func(a, b, c string) string {
		return debian(fmt.Sprintf("channels: {a: {version: %s, requiredChannel: b}, b: {version: %s, requiredChannel: c}, c: {version: %s}}", a, b, c))
	}
	c.apply(stages("1.0.0", "1.0.0", "1.0.0"), false) // the channels stay empty
	c.publish("1.0.0", "1.1.0", "1.2.0")
	c.apply(stages("1.0.0", "1.0.0", "1.0.0"), false)
	c.refuses(stages("1.1.0", "1.0.0", "1.1.0"), false, "channel b has not served 1.1.0")
	c.apply(stages("1.0.0", "1.1.0", "1.1.0"), false)
	c.apply(stages("1.1.0", "1.2.0", "1.2.0"), false)
	c.Must(c.Client.RollbackChannel(t.Context(), "prod", "debian", "b", v1.ChannelRollback{}, client.Precondition{}))
	c.refuses(debian("channels: {a: {version: 1.2.0, requiredChannel: b}}"), false, "rolled it back")
	c.refuses(debian("channels: {x: {version: 1.2.0, requiredChannel: y}, y: {version: 1.2.0, requiredChannel: x}}"), false, "has not served")
	c.refuses(debian("channels: {a: {requiredChannel: a}}"), false, "itself")

	for file, warning := range map[string]string{"a: ": "no other channel has served", "a: {requiredChannel: d}": "that b has not served"} {
		p := c.plan(debian("channels: {"+file+"}"), false)
		if contains(t, describe(p), warning); len(p.Changes[0].RemovesProtections) != 1 {
			t.Errorf("%s removes no protection", file)
		}
	}
}

func TestRolesOnChannels(t *testing.T) {
	c := newCluster(t)
	file := func(channels string) string { return "principals: {ci: }\n" + debian("channels: {"+channels+"}") }
	contains(t, describe(c.apply(file("dev: {assignments: {ci: [Channel Promoter]}}, stable: "), false)), "for ci on prod/debian/dev")
	contains(t, c.export(), "ci: [Channel Promoter]", "!left out")
	moved := file("dev: , stable: {assignments: {ci: [Channel Promoter]}}")
	contains(t, describe(c.apply(moved, true)), "delete assignment Channel Promoter for ci on prod/debian/dev", "!channel prod")
	contains(t, describe(c.apply(file("dev: "), true)), "delete channel prod/debian/stable")
	contains(t, c.export(), "!Promoter")
}

func TestKeepReleased(t *testing.T) {
	c := newCluster(t)
	file := func(periods string) string {
		return debian("channels: {stable: }, retention: {maxVersions: 2, keepReleased: {" + periods + "}}")
	}
	c.refuses(file("stabel: 365d"), false, "has no channel stabel")
	c.refuses(file("stable: 1m"), false, "keepReleased", "1 hour to 100 years")
	c.apply(debian("retention: {maxVersions: 9}"), false)
	c.apply(file("stable: 365d"), false)
	contains(t, c.export(), "stable: 365d")
	contains(t, describe(c.apply(file("stable: 30d"), false)), "spares fewer past releases of stable")
	contains(t, describe(c.apply(file(""), false)), "spares fewer past releases of stable")
	contains(t, c.export(), "!keepReleased")
}
