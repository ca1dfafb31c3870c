package publish

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"loggia/api/v1"
	"loggia/gallery"
)

// CheckNotLeft refuses the repeat of a version that a channel has left or is leaving, or whose rollout it has aborted. A
// job that releases after each success would otherwise undo a rollback or a hotfix. It comes last, after any repair.
func (p Publisher) CheckNotLeft(ctx context.Context, repeated Result) error {
	v := repeated.Version
	channels, err := p.Client.Channels(ctx, v.Gallery, v.Image)
	if err != nil {
		return ignoreInvisible(err)
	}
	refuse := func(c v1.Channel, what string) error {
		exists := "already exists"
		if repeated.Cured {
			exists = "is repaired"
		}
		return conflict(v, "%s, but channel %s %s, and a repeated release would undo that; "+
			"use a new version number, or release it again with loggia channel set %s/%s/%s %s",
			exists, c.Name, what, v.Gallery, v.Image, c.Name, v.Name)
	}
	atVersion := func(r v1.ChannelRegion) bool { return cmp.Or(r.Pending, r.Version) == v.Name }
	current := slices.ContainsFunc(channels.Value, func(c v1.Channel) bool { return slices.ContainsFunc(c.Regions, atVersion) })

	for _, c := range channels.Value {
		history, historyErr := p.Client.ChannelHistory(ctx, v.Gallery, v.Image, c.Name)
		rollout, rolloutErr := p.Client.WaveRollout(ctx, v.Gallery, v.Image, c.Name)
		if err := cmp.Or(ignoreInvisible(historyErr), ignoreInvisible(rolloutErr)); err != nil {
			return err
		}
		// A deleted version may have had the same number.
		moves := slices.DeleteFunc(history.Value, func(m v1.ChannelMove) bool { return m.Time.Before(v.Published) })
		left := func(r v1.ChannelRegion) bool { return !atVersion(r) && wasAt(v.Name, r, moves) }
		rolling := slices.Contains([]string{v1.RolloutRunning, v1.RolloutPaused, v1.RolloutHalted}, rollout.State)
		switch {
		case slices.Contains(rollout.Aborted, v.Name):
			return refuse(c, "has aborted its rollout")
		case slices.ContainsFunc(c.Regions, left):
			return refuse(c, "has left it")
		case rolling && rollout.Version != v.Name && slices.ContainsFunc(c.Regions, atVersion):
			return refuse(c, "is leaving it in a rollout of "+rollout.Version)
		case len(moves) >= gallery.MaxChannelHistory && !current:
			return refuse(c, "may have left it before its oldest recorded move")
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

// wasAt reports whether a channel has had a version in a region. Every kind of move names a version that it has had. A
// takeover restores rollback targets without their moves.
func wasAt(version string, r v1.ChannelRegion, moves []v1.ChannelMove) bool {
	return r.Version == version || r.Previous == version || slices.ContainsFunc(moves, func(m v1.ChannelMove) bool {
		return m.Version == version && (len(m.Regions) == 0 || slices.Contains(m.Regions, r.Name))
	})
}
