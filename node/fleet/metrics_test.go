package fleet

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"loggia/fsm/command"
	"loggia/gallery"
)

// rolloutSeries returns the series of rollouts that are not 0.
func (n *testNode) rolloutSeries() string {
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(n.Fleet)
	families, err := registry.Gather()
	n.cluster.Must(err)
	var series []string
	for _, family := range families {
		name := family.GetName()
		for _, m := range family.Metric {
			if value := m.GetGauge().GetValue(); strings.HasPrefix(name, "loggia_rollout") && value != 0 {
				series = append(series, fmt.Sprintf("%s:%s=%v", name[strings.LastIndex(name, "_")+1:], m.Label[0].GetValue(), value))
			}
		}
	}
	return strings.Join(series, " ")
}

func TestRolloutMetrics(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		old, bad, fixed := c.publish(1), c.publish(2), c.publish(3)
		c.Do(&command.ChannelSet{Image: old.ImageRef, Name: "stable", Version: &old.Version})
		a := c.addHost("h").install("0.0.1")
		a.report.Images[0].Follow = "g/i/stable"
		a.sync(0)
		a.expect(true, "0.0.1")

		of := command.RolloutTarget{Image: old.ImageRef, Channel: "stable"}
		start := &command.RolloutStart{Of: of, Version: bad.Version, Plan: gallery.RolloutPlan{Waves: []gallery.Wave{"100%"}}}
		resume := &command.RolloutResume{Of: of}
		stop := func(to gallery.RolloutState, cause gallery.RolloutCause) command.Command {
			return &command.RolloutStop{Of: of, State: to, Cause: cause}
		}
		const running, aborted = "hosts:updating=1 rollouts:running=1", "rollouts:aborted=1"
		for i, step := range []struct {
			do   command.Command
			want string
		}{
			{start, running},
			{stop(gallery.RolloutPaused, gallery.RolloutByRequest), "hosts:updating=1 rollouts:paused=1"},
			{resume, running},
			{stop(gallery.RolloutPaused, gallery.RolloutByRecovery), "hosts:updating=1 rollouts:paused=1 attention:paused=1"},
			{resume, running},
			{stop(gallery.RolloutHalted, gallery.RolloutByFailures), "hosts:updating=1 rollouts:halted=1 attention:halted=1"},
			{stop(gallery.RolloutAborted, gallery.RolloutByRequest), aborted},
			{start, running},
			{stop(gallery.RolloutAborted, gallery.RolloutByFailures), aborted + " attention:aborted=1"},
			{&command.ChannelSet{Image: old.ImageRef, Name: "stable", Version: &fixed.Version}, aborted},
			{start, running},
			{stop(gallery.RolloutAborted, gallery.RolloutByFailures), aborted + " attention:aborted=1"},
			{&command.VersionRevoke{Ref: bad, Reason: "broken"}, aborted},
		} {
			c.elapse(time.Second)
			c.Do(step.do)
			if leader, follower := c.nodes[0].rolloutSeries(), c.nodes[1].rolloutSeries(); leader != step.want || follower != "" {
				t.Errorf("step %d: the leader has %q and a follower %q, want %q and nothing", i, leader, follower, step.want)
			}
		}
	})
}
