package state

import (
	"slices"
	"time"

	"loggia/gallery"
)

// keptAsRelease returns why the policy's KeepReleased spares a version from deletion, or "".
func (r *Retention) keptAsRelease(row *gallery.ImageVersion) string {
	for _, spared := range r.policy.ReleasePeriods() {
		c := r.view.Channel(r.image, spared.Channel)
		if c == nil {
			continue
		}
		if r.releases[c.Name] == nil {
			r.releases[c.Name] = replayReleases(r.view, c)
		}
		past := r.releases[c.Name]
		if left := past.left[row.Ref.Version]; !left.Before(row.Created) && r.now.Sub(left) <= spared.Period {
			return "on channel " + string(c.Name) + " on " + left.UTC().Format(time.DateOnly)
		}
		if !past.unknownLeft.IsZero() && r.now.Sub(past.unknownLeft) <= spared.Period &&
			!row.Created.After(c.History[len(c.History)-1].Time) {
			return "older than the history of channel " + string(c.Name)
		}
	}
	return ""
}

// pastReleases says until when a channel has served its versions. Where the history leaves a doubt, the time is the
// latest possible one.
type pastReleases struct {
	view    *View
	channel *gallery.Channel
	left    map[gallery.Version]time.Time // the last move at which the channel had the version
	// unknownLeft is the last move before which the channel may have served a version that its history no longer names.
	unknownLeft time.Time
}

func replayReleases(v *View, c *gallery.Channel) *pastReleases {
	p := &pastReleases{view: v, channel: c, left: map[gallery.Version]time.Time{}}
	for _, region := range v.Regions() {
		p.replay(region.Name)
		p.noteStack(c.Stack(region.Name))
	}
	return p
}

// replay rebuilds a region's stack from the history, and notes what was served before each move.
func (p *pastReleases) replay(region gallery.RegionName) {
	var stack []gallery.Version
	fellBack := false
	for _, move := range slices.Backward(p.channel.History) {
		p.note(move.Version, move.Time)
		if len(move.Regions) > 0 && !slices.Contains(move.Regions, region) {
			continue
		}
		p.noteServed(stack, fellBack, move.Time)

		fellBack = move.Action != gallery.ChannelActionSet
		if move.Action == gallery.ChannelActionSet || move.Action == gallery.ChannelActionRollback {
			stack = slices.DeleteFunc(stack, func(number gallery.Version) bool { return number == move.Version })
		}
		if move.Action == gallery.ChannelActionSet {
			stack = slices.Insert(stack, 0, move.Version)
		}
	}
}

// noteServed notes the top of a stack. The history does not name the version to which a rollback or a revocation has
// led, so after those it also notes the next one for each version that may have been skipped.
func (p *pastReleases) noteServed(stack []gallery.Version, fellBack bool, until time.Time) {
	for _, number := range stack {
		ref := gallery.VersionRef{ImageRef: p.channel.Image, Version: number}
		if revocation := p.view.Revocation(ref); revocation == nil || !revocation.Time.Before(until) {
			p.note(number, until)
		}
		if !fellBack || !p.mayBeSkipped(ref) {
			return
		}
	}
	if len(p.channel.History) >= gallery.MaxChannelHistory && until.After(p.unknownLeft) {
		p.unknownLeft = until
	}
}

func (p *pastReleases) mayBeSkipped(ref gallery.VersionRef) bool {
	return p.view.Version(ref) == nil || p.view.Revocation(ref) != nil || p.view.VersionUnproven(ref) ||
		slices.ContainsFunc(p.channel.History, func(m gallery.ChannelMove) bool {
			return m.Version == ref.Version && m.Action == gallery.ChannelActionRevoke
		})
}

// noteStack covers the moves that a recovery has lost, since a takeover restores stacks and no history. Each entry may
// have been served until the one above it was set.
func (p *pastReleases) noteStack(stack []gallery.ChannelEntry) {
	var replaced time.Time
	for _, entry := range stack {
		p.note(entry.Version, replaced)
		i := slices.IndexFunc(p.channel.History, func(m gallery.ChannelMove) bool {
			return m.Version == entry.Version && m.Action == gallery.ChannelActionSet
		})
		if i >= 0 {
			replaced = p.channel.History[i].Time
		}
	}
}

func (p *pastReleases) note(number gallery.Version, at time.Time) {
	if at.After(p.left[number]) {
		p.left[number] = at
	}
}
