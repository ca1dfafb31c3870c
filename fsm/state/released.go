package state

import (
	"cmp"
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
			return cmp.Or(r.needs.onChannel(row), "served by channel "+string(c.Name)+" until "+left.UTC().Format(time.DateOnly))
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

// replayedEntry is an entry of a stack that was rebuilt from the history.
type replayedEntry struct {
	version   gallery.Version
	mayBeGone bool // a rollback of all regions has removed it where it was on top, which may have been here
}

// replay rebuilds a region's stack from the history, and notes what was served before each move.
func (p *pastReleases) replay(region gallery.RegionName) {
	var stack []replayedEntry
	fellBack := false
	for _, move := range slices.Backward(p.channel.History) {
		p.note(move.Version, move.Time)
		if len(move.Regions) > 0 && !slices.Contains(move.Regions, region) {
			continue
		}
		p.noteServed(stack, fellBack, move.Time)

		fellBack = move.Action != gallery.ChannelActionSet
		isMoved := func(x replayedEntry) bool { return x.version == move.Version }
		switch i := slices.IndexFunc(stack, isMoved); {
		case move.Action == gallery.ChannelActionSet:
			stack = slices.Insert(slices.DeleteFunc(stack, isMoved), 0, replayedEntry{version: move.Version})
		case move.Action == gallery.ChannelActionRollback && i == 0:
			stack = stack[1:]
		case move.Action == gallery.ChannelActionRollback && i > 0:
			stack[i].mayBeGone = true
		}
	}
}

// noteServed notes the top of a stack. The history does not name the version to which a rollback or a revocation has
// led, so after those it also notes the next one for each version that may have been skipped.
func (p *pastReleases) noteServed(stack []replayedEntry, fellBack bool, until time.Time) {
	for _, entry := range stack {
		ref := gallery.VersionRef{ImageRef: p.channel.Image, Version: entry.version}
		if revocation := p.view.Revocation(ref); revocation == nil || !revocation.Time.Before(until) {
			p.note(entry.version, until)
		}
		if !fellBack || !entry.mayBeGone && !p.mayBeSkipped(ref) {
			return
		}
	}
	if len(p.channel.History) >= gallery.MaxChannelHistory && until.After(p.unknownLeft) {
		p.unknownLeft = until
	}
}

func (p *pastReleases) mayBeSkipped(ref gallery.VersionRef) bool {
	everRevoked := p.view.Revocation(ref) != nil || p.view.RevocationUndone(ref) != 0 ||
		slices.ContainsFunc(p.channel.History, func(m gallery.ChannelMove) bool { // old clusters record no undo
			return m.Version == ref.Version && m.Action == gallery.ChannelActionRevoke
		})
	return everRevoked || p.view.Version(ref) == nil || p.view.VersionUnproven(ref)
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
