package service

import (
	"cmp"
	"context"
	"slices"

	"loggia/api/authn"
	"loggia/fsm/state"
	"loggia/gallery"
)

// authorName returns the name of the author that a resource of a subscription records by id, and perhaps by name. A caller
// of another tenant gets no name, even with a role on the resource (S2). Without a recorded name, the result is also empty
// for an operator token, whose id is its name, for a deleted principal, and for a principal of another tenant.
func authorName(ctx context.Context, v *state.View, sub gallery.SubscriptionID, id, recorded string) string {
	caller, _ := authn.From(ctx)
	owner := v.Subscription(sub)
	if owner == nil || !isOperator(ctx) && caller.Tenant != owner.Tenant {
		return ""
	}
	p := v.Principal(gallery.PrincipalID(id))
	if recorded != "" || p == nil || p.Tenant != owner.Tenant {
		return recorded
	}
	return cmp.Or(p.UserName, p.Name)
}

// channelHistory returns the moves of a channel, newest first. With setbacks, it adds the rollouts that were halted or aborted.
func channelHistory(ctx context.Context, v *state.View, c *gallery.Channel, setbacks bool) []gallery.ChannelMove {
	moves := slices.Clone(c.History)
	if r := v.Rollout(c.Image, c.Name); r != nil && setbacks {
		moves = append(moves, r.Setbacks...)
		// A move that aborts a rollout has the abort's time, and stays in front of it.
		slices.SortStableFunc(moves, func(a, b gallery.ChannelMove) int { return b.Time.Compare(a.Time) })
	}
	for i, m := range moves {
		moves[i].ByName = authorName(ctx, v, c.Image.Subscription, m.By, m.ByName)
	}
	return moves
}
