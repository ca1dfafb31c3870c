package cataloger

import (
	"strings"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	ct "loggia/node/controller/controllertest"
)

func (h *recovered) failRollout(n int) {
	stable := command.RolloutTarget{Image: ct.Image, Channel: "stable"}
	h.Do(&command.RolloutStart{Of: stable, Version: ct.Version(n).Ref.Version, Plan: gallery.RolloutPlan{Waves: []gallery.Wave{"100%"}}})
	h.Do(&command.RolloutStop{Of: stable, State: gallery.RolloutAborted, Cause: gallery.RolloutByFailures})
}

func TestAFailedRolloutAfterTheBackupIsAnExclusion(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.Do(&command.ClusterSetVersion{Version: command.CurrentVersion})
		h.publish(1, 2)
		h.set("stable", 1)
		backup := h.backup()
		h.failRollout(2)
		h.restore(backup)
		h.lists("settings:2")
		if c := h.firstChange(); !strings.Contains(c.Detail, "excludeFromLatest was set to true") {
			t.Errorf("got %+v", c)
		}
		h.edit(2, exclude)
		h.lists("")
	})
}

func TestTheEndOfASkipIsNoSetting(t *testing.T) {
	afterRestore(t, func(t *testing.T, h *recovered) {
		h.Do(&command.ClusterSetVersion{Version: command.CurrentVersion})
		h.publish(1, 2)
		h.set("stable", 1)
		h.failRollout(2)
		backup := h.backup()
		h.set("stable", 2)
		h.restore(backup)
		h.lists("channel:stable>2")
	})
}
