package publish

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"loggia/api/v1"
	"loggia/gallery"
)

// checkNotRolledBack refuses to repeat a version from which a channel has gone back. A scheduled job that releases
// after each successful import or copy would otherwise undo that.
func (p Publisher) checkNotRolledBack(ctx context.Context, v v1.Version) error {
	channels, err := p.Client.Channels(ctx, v.Gallery, v.Image)
	if err != nil {
		return ignoreInvisible(err)
	}
	for _, c := range channels.Value {
		history, historyErr := p.Client.ChannelHistory(ctx, v.Gallery, v.Image, c.Name)
		rollout, rolloutErr := p.Client.WaveRollout(ctx, v.Gallery, v.Image, c.Name)
		if err := cmp.Or(ignoreInvisible(historyErr), ignoreInvisible(rolloutErr)); err != nil {
			return err
		}
		wentBack := func(r v1.ChannelRegion) bool { return wentBackFrom(v, r.Name, history.Value) }
		// A rollback during a rollout aborts it, and leaves no move in the history.
		if slices.ContainsFunc(c.Regions, wentBack) || slices.Contains(rollout.Aborted, v.Name) {
			return conflict(v, "already exists, and channel %s was rolled back from it; "+
				"use a new version number, or release it again with loggia channel set", c.Name)
		}
	}
	return nil
}

// ignoreInvisible ignores that something does not exist, or that the caller may not read it.
func ignoreInvisible(err error) error {
	if errors.Is(err, gallery.ErrNotFound) || errors.Is(err, gallery.ErrForbidden) {
		return nil
	}
	return err
}

// wentBackFrom reports whether a channel has left v in a region, by a rollback or for a lower version, since it was last
// set to v there. The history is newest first.
func wentBackFrom(v v1.Version, region string, history []v1.ChannelMove) bool {
	number, _ := gallery.ParseVersion(v.Name) // the cluster's numbers are valid
	lowered := false
	undone := map[string]bool{}
	for _, move := range history {
		switch action := gallery.ChannelAction(move.Action); {
		case move.Time.Before(v.Published): // a deleted version may have had the same number
			return undone[v.Name]
		case len(move.Regions) > 0 && !slices.Contains(move.Regions, region):
		case action == gallery.ChannelActionRollback:
			undone[move.Version] = true
		case action != gallery.ChannelActionSet:
		case move.Version == v.Name:
			return lowered || undone[v.Name]
		case !undone[move.Version]:
			other, _ := gallery.ParseVersion(move.Version)
			lowered = lowered || other.Compare(number) < 0
		}
	}
	return undone[v.Name]
}
