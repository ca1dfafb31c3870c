package releases

import (
	"fmt"
	"slices"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

func rolloutPromote(e *apply.Entry, c *command.RolloutPromote) (*apply.None, error) {
	if e.Event != nil {
		e.Event.Operation = strings.TrimSuffix(e.Event.Operation, "write") + "promote/action"
	}
	r, err := rolloutToChange(e.View, c.Of, gallery.RolloutRunning, gallery.RolloutPaused, gallery.RolloutHalted)
	if err != nil {
		return nil, err
	}
	if why := promotionRefusal(e.View, r, c); why != "" {
		return nil, apply.Fail(gallery.ErrConflict, r.String(), "the rollout of %s cannot be promoted: %s", r.Version, why)
	}
	e.AddNote(fmt.Sprintf("rollout of %s promoted", r.Version))
	if c.All {
		e.AddNote("all remaining waves")
		r.Plan.Soak = 0
		for len(r.Waves) < len(r.Plan.Waves)-1 { // the last wave is 100%, so it takes the hosts of these
			r.Waves = append(r.Waves, gallery.WaveRecord{})
		}
	}
	return advance(e, r)
}

// promotionRefusal says why an active rollout cannot be promoted, or returns "".
func promotionRefusal(view *state.View, r *gallery.Rollout, c *command.RolloutPromote) string {
	hosts, _ := view.RolloutHosts(r)
	hasMembers := slices.ContainsFunc(hosts, func(h state.RolloutHost) bool { return h.Member != nil })
	switch {
	case r.State == gallery.RolloutHalted:
		return "it is halted; remove the cause and run loggia rollout resume, or abort it"
	case r.State == gallery.RolloutPaused:
		return "it is paused; run loggia rollout resume first"
	case c.Obstacle != "":
		return c.Obstacle
	case r.ID != c.ID, len(r.Waves) != c.Wave, r.Failed() > r.Plan.MaxFailed, !hasMembers:
		return "it has changed during the request; see loggia rollout status " + r.String()
	}
	return ""
}
