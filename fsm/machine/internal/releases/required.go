package releases

import (
	"slices"

	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

// checkRequiredChannel refuses a version that is new to a channel in one of the regions, unless the required channel has
// served it and not rolled it back. No regions means all. Only a user's move and the start of a rollout are checked.
func checkRequiredChannel(view *state.View, c *gallery.Channel, number gallery.Version, regions []gallery.RegionName) error {
	isNew := func(r *gallery.Region) bool {
		return (len(regions) == 0 || slices.Contains(regions, r.Name)) && !view.WitnessRegion(r.Name) &&
			!hasVersion(c.Stack(r.Name), number)
	}
	version := view.Version(gallery.VersionRef{ImageRef: c.Image, Version: number})
	if c.RequiredChannel == "" || version == nil || !slices.ContainsFunc(view.Regions(), isNew) {
		return nil
	}

	problem := "does not exist"
	if source := view.Channel(c.Image, c.RequiredChannel); source != nil {
		switch lastMoveOf(view, source, version) {
		case gallery.ChannelActionSet:
			return nil
		case gallery.ChannelActionRollback:
			problem = "has rolled back " + number.String()
		default:
			problem = "has not served " + number.String()
		}
	}
	return apply.Fail(gallery.ErrConflict, c.String(), "it takes only versions from channel %s, which %s; release the version there first",
		c.RequiredChannel, problem)
}

// lastMoveOf returns whether a channel was last set to a version or rolled back from it, or "" for neither. It ignores
// an earlier version with the same number.
func lastMoveOf(view *state.View, c *gallery.Channel, version *gallery.ImageVersion) gallery.ChannelAction {
	for _, move := range c.History {
		switch {
		case move.Version != version.Ref.Version || move.Time.Before(version.Created):
		case move.Action == gallery.ChannelActionRollback:
			return move.Action
		case move.Action == gallery.ChannelActionSet && !move.Time.Before(view.Cluster().Recovered):
			return move.Action
		case move.Action == gallery.ChannelActionSet: // a recovery may have lost its rollback
			return lastMoveByStacks(view, c, version.Ref.Version)
		}
	}
	return lastMoveByStacks(view, c, version.Ref.Version)
}

// lastMoveByStacks stands in for the history, which is limited and which a takeover does not restore.
func lastMoveByStacks(view *state.View, c *gallery.Channel, number gallery.Version) gallery.ChannelAction {
	if slices.ContainsFunc(view.Regions(), func(r *gallery.Region) bool { return hasVersion(c.Stack(r.Name), number) }) {
		return gallery.ChannelActionSet
	}
	return ""
}

func hasVersion(stack channelStack, number gallery.Version) bool {
	return slices.ContainsFunc(stack, func(x gallery.ChannelEntry) bool { return x.Version == number })
}
