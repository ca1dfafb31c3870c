package service

import (
	"cmp"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
)

// authorName returns the name of the caller that a resource of a subscription records by id. It is empty for an operator
// token, which is recorded by its name, for a deleted principal, and for a principal of another tenant (S2).
func authorName(v *state.View, sub gallery.SubscriptionID, id string) string {
	p, owner := v.Principal(gallery.PrincipalID(id)), v.Subscription(sub)
	if p == nil || owner == nil || p.Tenant != owner.Tenant {
		return ""
	}
	return cmp.Or(p.UserName, p.Name)
}

// channelHistory returns the moves of a channel, newest first. With setbacks, it adds the rollouts that were halted or aborted.
func channelHistory(v *state.View, c *gallery.Channel, setbacks bool) []gallery.ChannelMove {
	moves := slices.Clone(c.History)
	if r := v.Rollout(c.Image, c.Name); r != nil && setbacks {
		moves = append(moves, r.Setbacks...)
		// A move that aborts a rollout has the abort's time, and stays in front of it.
		slices.SortStableFunc(moves, func(a, b gallery.ChannelMove) int { return b.Time.Compare(a.Time) })
	}
	for i, m := range moves {
		if m.ByName == "" { // it is from before feature.ReleaseAuthors
			moves[i].ByName = authorName(v, c.Image.Subscription, m.By)
		}
	}
	return moves
}
