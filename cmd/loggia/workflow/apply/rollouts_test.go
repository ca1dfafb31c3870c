package apply

import (
	"testing"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
)

func stableInWaves(version string) string {
	return debian("channels: {stable: {version: " + version + ", waves: [ring=canary, 100%], maxFailed: 2, soak: 30m, onFailure: abort}}")
}

func TestDeclaredWaves(t *testing.T) {
	c, ctx := newCluster(t), t.Context()
	c.apply(debian(""), false)
	c.publish("1.0.0", "1.1.0", "1.2.0", "1.3.0")
	expect := func(served, version, state string) {
		t.Helper()
		v, _ := c.Client.Version(ctx, "prod", "debian", "stable", "")
		r, _ := c.Client.WaveRollout(ctx, "prod", "debian", "stable")
		if v.Name != served || r.Version != version || r.State != state ||
			state != "" && (r.MaxFailed != 2 || r.Soak != "30m" || r.OnFailure != "abort") {
			t.Fatalf("the channel serves %s with %+v, want %s with %s %s", v.Name, r, served, version, state)
		}
	}
	c.apply(stableInWaves("1.0.0"), false)
	expect("1.0.0", "", "")
	contains(t, describe(c.apply(stableInWaves("1.1.0"), false)), "starts a rollout", "would wait for a host")
	contains(t, describe(c.plan(stableInWaves("1.1.0"), false)), "1.1.0 is running in wave 1 of 2")
	c.apply(c.export(), true)
	expect("1.0.0", "1.1.0", v1.RolloutRunning)

	c.Apply(&command.RolloutStop{Of: command.RolloutTarget{Image: c.Machine.View().AllChannels()[0].Image, Channel: "stable"},
		State: gallery.RolloutHalted, Cause: gallery.RolloutByFailures})
	c.refuses(stableInWaves("1.1.0"), false, "1.1.0 is halted")
	contains(t, describe(c.apply(stableInWaves("1.2.0"), false)), "aborts the rollout of 1.1.0")
	expect("1.0.0", "1.2.0", v1.RolloutRunning)
	c.apply(stableInWaves("1.0.0"), false) // a reverted merge
	expect("1.0.0", "1.2.0", v1.RolloutAborted)
	c.refuses(stableInWaves("1.1.0"), false, "1.1.0 was aborted")
	c.refuses(debian("channels: {stable: {version: 1.2.0}}"), false, "1.2.0 was aborted")

	for _, version := range []string{"1.1.0", "1.3.0"} { // a release by hand overrides the abort
		c.Must(c.Client.SetChannel(ctx, "prod", "debian", "stable", v1.ChannelRequest{Version: version}, client.Precondition{}))
	}
	c.apply(stableInWaves("1.1.0"), false)
	expect("1.3.0", "1.1.0", v1.RolloutRunning)

	c.apply(debian("channels: {stable: {version: 1.0.0, waves: [100%], deadline: 2h}}"), false)
	if r, _ := c.Client.WaveRollout(ctx, "prod", "debian", "stable"); r.Deadline != "2h" {
		t.Errorf("got %+v", r)
	}
	contains(t, describe(c.apply(stableInWaves("1.1.0"), false)), "failed its rollout") // superseded, so it starts again
	expect("1.3.0", "1.1.0", v1.RolloutRunning)
}

func TestInvalidWaves(t *testing.T) {
	c := newCluster(t)
	for keys, want := range map[string]string{"waves: [10%]": "must be 100%", "waves: [10, 100]": "whole percentage",
		"soak: 1h": "must be 1 to 20", "waves: []": "must be 1 to 20", "waves: ": "must be 1 to 20",
		"waves: [100%], onFailure: stop": "halt, abort"} {
		c.refuses(debian("channels: {stable: {version: 1.0.0, "+keys+"}}"), false, want)
	}
	contains(t, describe(c.apply(debian("channels: {stable: {waves: [100%]}}"), false)), "no effect")
}
