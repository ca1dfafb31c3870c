package fleet

import (
	"fmt"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
)

// wokenBy returns the names of the hosts whose polls a command ends.
func (c *cluster) wokenBy(change command.Command, agents ...*agent) (names string) {
	var polls []chan response
	for _, a := range agents {
		a.sync(1)
		polls = append(polls, a.poll(1, 45))
	}
	c.Do(change)
	c.elapse(10 * time.Second)
	for i, poll := range polls {
		if len(poll) > 0 {
			names += agents[i].host.Ref.Name
		}
	}
	for _, poll := range polls {
		<-poll
	}
	return names
}

func TestRolloutsPinsAndRetriesWakeOnlyTheirHosts(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		image := controllertest.Image
		for n := 1; n <= 2; n++ {
			c.Do(&command.ChannelSet{Image: image, Name: "stable", Version: new(c.publish(n).Version)})
		}
		var agents []*agent
		for _, name := range []string{"a", "b", "c"} {
			a := c.addHost(name).install("0.0.2")
			a.host.Labels, a.report.Images[0].Follow = map[string]string{"ring": name}, "g/i/stable"
			c.Do(&command.HostPut{Host: a.host})
			a.sync(1)
			a.expect(true, "0.0.2")
			agents = append(agents, a)
		}
		of, plan := command.RolloutTarget{Image: image, Channel: "stable"}, gallery.RolloutPlan{}
		plan.Waves = append(plan.Waves, "ring=a", "ring=b", "100%")
		for _, step := range []struct {
			change command.Command
			want   string
		}{
			{&command.RolloutStart{Of: of, Version: c.publish(3).Version, Plan: plan}, "a"},
			{&command.RolloutAdvance{Of: of}, "b"},
			{&command.RolloutStop{Of: of, State: gallery.RolloutAborted, Cause: gallery.RolloutByRequest}, "ab"},
			{&command.HostPin{Ref: agents[2].host.Ref, Image: image, Version: &gallery.Version{Patch: 1}}, "c"},
			{&command.HostPin{Ref: agents[2].host.Ref, Image: image}, "c"},
			{&command.HostRetry{Ref: agents[0].host.Ref}, "a"},
		} {
			if got := c.wokenBy(step.change, agents...); got != step.want {
				t.Errorf("%T woke %q, want %q", step.change, got, step.want)
			}
		}
		if agents[0].sync(1).Retry == 0 {
			t.Error("the response lacks the retry")
		}
	})
}

func TestPatternsMatchWithinTheScope(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		other := *c.View().Image(controllertest.Image)
		other.Ref.Image, other.Identifier.SKU = "j", "j"
		c.Do(&command.ImagePut{Image: other})
		a, b, old := c.addHost("a"), c.addHost("b"), c.addHost("old")
		b.host.Scope = []gallery.HostScope{{Gallery: "g", Image: "j", Created: c.View().Image(other.Ref).Created}}
		c.Do(&command.HostPut{Host: b.host})
		a.report.Patterns = []string{"g/*/latest", "g/*/stable", "x/*/stable"}
		b.report.Patterns = a.report.Patterns
		set := &command.ChannelSet{Image: controllertest.Image, Name: "stable", Version: new(c.publish(1).Version)}
		got := fmt.Sprint(c.wokenBy(set, a, b, old), a.sync(1).Matches, b.sync(1).Matches, old.sync(1).Matches)
		if got != "amap[g/*/latest:[i] g/*/stable:[i] x/*/stable:[]] map[g/*/latest:[] g/*/stable:[] x/*/stable:[]] map[]" {
			t.Error(got)
		}
		if got := c.wokenBy(&command.ChannelDelete{Image: set.Image, Name: set.Name}, a, b, old); got != "a" {
			t.Errorf("the deletion woke %q", got)
		}
	})
}
