package releases

import (
	"cmp"
	"fmt"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/identity"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

type channelStack = []gallery.ChannelEntry

func channelSet(e *apply.Entry, c *command.ChannelSet) (*apply.None, error) {
	return setChannel(e, authorOf(e, c.Reason), c, false)
}

// setChannel does not check the required channel if the move ends a rollout, whose hosts already have the version.
func setChannel(e *apply.Entry, by author, c *command.ChannelSet, endsRollout bool) (*apply.None, error) {
	defer noteReason(e, by.reason)
	regions := slices.Compact(slices.Sorted(slices.Values(c.Regions)))
	if c.Version != nil {
		e.AddNote("set to " + c.Version.String() + inRegions(regions))
		noteDisk(e, c.Image, *c.Version)
	}
	old, err := channelToSet(e.Tx, c)
	if err != nil {
		return nil, err
	}

	row := *old
	if c.SetKey && c.Key != old.RequiredKey {
		row.RequiredKey = c.Key
		e.AddNote("required key changed")
	}
	if c.SetRequired && c.Required != old.RequiredChannel {
		row.RequiredChannel = c.Required
		e.AddNote("required channel changed to " + cmp.Or(string(c.Required), "none"))
	}

	if c.Version != nil {
		if err := checkChannelVersion(e.View, &row, *c.Version, regions); err != nil {
			return nil, apply.WithResource(err, row.String())
		}
		if !endsRollout {
			if err := checkRequiredChannel(e.View, &row, *c.Version, regions); err != nil {
				return nil, err
			}
		}
		abortRollout(e, by, e.Rollout(c.Image, c.Name), gallery.RolloutByMove)
		if len(regions) == 0 {
			forgetAbort(e.Tx, c.Image, c.Name, *c.Version)
		}
		setSkipped(e.Tx, gallery.VersionRef{ImageRef: c.Image, Version: *c.Version}, false)

		moved := changeStacks(&row, regions, func(stack channelStack) channelStack {
			return append(channelStack{{Version: *c.Version, Index: e.Index()}}, withoutVersion(stack, *c.Version)...)
		})
		if moved {
			trimStacks(e.View, &row)
		} else { // a repeated request must not change which version was set last
			row.Default = old.Default
			row.Regional = old.Regional
		}
		if moved || undoneRollout(e, old) != nil { // after an abort, the old version can be released again
			recordChannelMove(e, by, &row, gallery.ChannelActionSet, *c.Version, regions)
		}
	}

	if row.RequiredKey != old.RequiredKey {
		if _, err := dropUnsigned(e, &row); err != nil {
			return nil, err
		}
	}
	putChannel(e, &row)
	return nil, nil
}

// channelToSet returns the stored channel, or a new one.
func channelToSet(tx *state.Tx, c *command.ChannelSet) (*gallery.Channel, error) {
	image := tx.Image(c.Image)
	if image == nil {
		return nil, apply.NotFound(apply.DefinitionNoun(c.Image), c.Image)
	}
	mayCreate := c.Version != nil || c.If.Absent && apply.Knows(tx.View, feature.EmptyChannels)
	if !mayCreate || tx.Channel(c.Image, c.Name) != nil {
		return existingChannel(tx.View, c.Image, c.Name, c.If)
	}
	row := &gallery.Channel{Image: image.Ref, Name: c.Name, Created: tx.Now()}
	if len(tx.Channels(c.Image)) >= gallery.MaxChannels {
		return nil, apply.Fail(gallery.ErrQuota, row.String(),
			"a definition has at most %d channels; delete one first", gallery.MaxChannels)
	}
	return row, apply.CheckPrecondition(c.If, row.String(), 0)
}

func existingChannel(view *state.View, image gallery.ImageRef, name gallery.ChannelName,
	p command.Precondition) (*gallery.Channel, error) {
	row := view.Channel(image, name)
	if row == nil {
		return nil, apply.NotFound("channel", &gallery.Channel{Image: image, Name: name})
	}
	return row, apply.CheckPrecondition(p, row.String(), row.ETag)
}

// checkChannelVersion decides whether a channel may move to a version.
func checkChannelVersion(view *state.View, c *gallery.Channel, number gallery.Version, regions []gallery.RegionName) error {
	ref := gallery.VersionRef{ImageRef: c.Image, Version: number}
	version := view.Version(ref)
	switch {
	case version == nil:
		return apply.NotFound("version", ref)
	case version.ImportFailed():
		return apply.Fail(gallery.ErrConflict, "", "the import of version %s failed; import it again first", number)
	}
	if err := checkChannelRegions(view, regions); err != nil {
		return err
	}
	for _, region := range regions {
		if _, targeted := version.Publishing.Target(region); !targeted {
			return apply.Invalid("", "regions",
				"version %s is not replicated to %s; add the region with loggia version update", number, region)
		}
	}
	if err := view.Withheld(ref, state.Owner); err != nil {
		return err
	}
	return checkSignedForChannel(view, c, number)
}

func checkChannelRegions(view *state.View, regions []gallery.RegionName) error {
	for _, region := range regions {
		if view.Region(region) == nil {
			return apply.Invalid("", "regions", "no region %q in this cluster", region)
		}
	}
	return nil
}

func channelRollback(e *apply.Entry, c *command.ChannelRollback) (*apply.None, error) {
	by := authorOf(e, c.Reason)
	defer noteReason(e, by.reason)
	regions := slices.Compact(slices.Sorted(slices.Values(c.Regions)))
	old, err := existingChannel(e.View, c.Image, c.Name, c.If)
	if err != nil {
		return nil, err
	}
	if err := checkChannelRegions(e.View, regions); err != nil {
		return nil, apply.WithResource(err, old.String())
	}

	row := *old
	if abortRollout(e, by, e.Rollout(c.Image, c.Name), gallery.RolloutByRollback) {
		putChannel(e, &row) // the rollout was the last release, so the channel's own version stays
		return nil, nil
	}

	if err := checkRollbackAfterAbort(e, old, c.If); err != nil {
		return nil, err
	}

	withdrawn := versionsToWithdraw(e.View, old, regions)
	if len(withdrawn) == 0 {
		return nil, apply.Fail(gallery.ErrConflict, old.String(), "it has no version%s; use loggia channel set", inRegions(regions))
	}

	for _, w := range withdrawn {
		changeStacks(&row, w.Regions, func(stack channelStack) channelStack {
			if len(stack) == 0 || stack[0].Version != w.Version {
				return stack
			}
			stack = stack[1:]
			for len(stack) > 0 && e.Revocation(gallery.VersionRef{ImageRef: row.Image, Version: stack[0].Version}) != nil {
				stack = stack[1:]
			}
			return stack
		})
		recordChannelMove(e, by, &row, gallery.ChannelActionRollback, w.Version, w.Regions)
		e.AddNote("rolled back from " + w.Version.String() + inRegions(w.Regions))
	}

	if err := checkRolledBack(e.View, &row, old); err != nil {
		return nil, err
	}
	putChannel(e, &row)
	return nil, nil
}

// versionsToWithdraw returns the top version of each named region. Without regions it returns the one that was set last.
func versionsToWithdraw(view *state.View, c *gallery.Channel, regions []gallery.RegionName) (moves []gallery.ChannelMove) {
	if len(regions) == 0 {
		var newest uint64
		for _, region := range view.Regions() {
			if stack := c.Stack(region.Name); len(stack) > 0 && stack[0].Index > newest {
				newest = stack[0].Index
				moves = []gallery.ChannelMove{{Version: stack[0].Version}}
			}
		}
		return moves
	}
	for _, region := range regions {
		stack := c.Stack(region)
		if len(stack) == 0 {
			return nil
		}
		i := slices.IndexFunc(moves, func(m gallery.ChannelMove) bool { return m.Version == stack[0].Version })
		if i < 0 {
			i = len(moves)
			moves = append(moves, gallery.ChannelMove{Version: stack[0].Version})
		}
		moves[i].Regions = append(moves[i].Regions, region)
	}
	return moves
}

// checkRolledBack refuses a rollback that empties the channel, or leaves a region without a version.
func checkRolledBack(view *state.View, row, old *gallery.Channel) error {
	var lost []gallery.RegionName
	empty := true
	for _, region := range view.Regions() {
		after := view.ChannelPosition(row, region.Name, state.Owner)
		empty = empty && after.Target == nil
		if after.Current == nil && view.ChannelPosition(old, region.Name, state.Owner).Current != nil {
			lost = append(lost, region.Name)
		}
	}
	switch {
	case empty:
		return apply.Fail(gallery.ErrConflict, old.String(), "it has no earlier version to go back to; use loggia channel set")
	case len(lost) > 0:
		return apply.Fail(gallery.ErrConflict, old.String(), "it has no earlier version that is complete%s; replicate one there, "+
			"roll back the other regions with --regions, or use loggia channel set", inRegions(lost))
	}
	return nil
}

func channelDelete(e *apply.Entry, c *command.ChannelDelete) (*apply.None, error) {
	row, err := existingChannel(e.View, c.Image, c.Name, c.If)
	if err == nil {
		dropChannel(e.Tx, row)
		if e.Knows(feature.ChannelRoles) {
			identity.DropAssignments(e.Tx, gallery.ChannelScope(e.Image(row.Image).Scope(), row.Name))
		}
	}
	return nil, err
}

// dropChannel deletes a channel with its rollout and its part in pins.
func dropChannel(tx *state.Tx, c *gallery.Channel) {
	if r := tx.Rollout(c.Image, c.Name); r != nil {
		dropMembers(tx, r)
		state.Delete(tx, r)
	}
	for _, host := range tx.PinnedHosts(c.Image) {
		pin := *host.Pin(c.Image)
		pin.Selectors = without(pin.Selectors, string(c.Name))
		putPin(tx, host, pin)
	}
	state.Delete(tx, c)
}

// changeStacks replaces the stacks of some regions, or of all, and reports whether one changed.
// change must not modify its argument.
func changeStacks(c *gallery.Channel, regions []gallery.RegionName, change func(channelStack) channelStack) (changed bool) {
	replace := func(stack *channelStack) {
		next := change(*stack)
		changed = changed || !sameVersions(next, *stack)
		*stack = next
	}
	c.Regional = slices.Clone(c.Regional)
	for _, region := range regions {
		i, found := slices.BinarySearchFunc(c.Regional, region, func(s gallery.ChannelStack, r gallery.RegionName) int {
			return cmp.Compare(s.Region, r)
		})
		if !found {
			c.Regional = slices.Insert(c.Regional, i, gallery.ChannelStack{Region: region, Entries: c.Default})
		}
		replace(&c.Regional[i].Entries)
	}
	if len(regions) == 0 {
		replace(&c.Default)
		for i := range c.Regional {
			replace(&c.Regional[i].Entries)
		}
	}
	c.Regional = slices.DeleteFunc(c.Regional, func(s gallery.ChannelStack) bool { return slices.Equal(s.Entries, c.Default) })
	return changed
}

func sameVersions(a, b channelStack) bool {
	return slices.EqualFunc(a, b, func(x, y gallery.ChannelEntry) bool { return x.Version == y.Version })
}

func withoutVersion(stack channelStack, version gallery.Version) channelStack {
	return slices.DeleteFunc(slices.Clone(stack), func(x gallery.ChannelEntry) bool { return x.Version == version })
}

// trimStacks drops the entries below gallery.MaxChannelDepth, except those that a lagging region still serves or would
// roll back to.
func trimStacks(view *state.View, c *gallery.Channel) {
	needed := map[gallery.Version]bool{}
	for _, region := range view.Regions() {
		p := view.ChannelPosition(c, region.Name, state.Owner)
		for _, row := range []*gallery.ImageVersion{p.Current, p.Previous} {
			if row != nil {
				needed[row.Ref.Version] = true
			}
		}
	}
	changeStacks(c, nil, func(stack channelStack) (kept channelStack) {
		for i, x := range stack {
			if i < gallery.MaxChannelDepth || needed[x.Version] {
				kept = append(kept, x)
			}
		}
		return kept
	})
}

func putChannel(e *apply.Entry, c *gallery.Channel) {
	c.ETag = e.Index()
	c.Updated = e.Now()
	c.UpdatedBy = e.Principal
	state.Put(e.Tx, c)
}

// inRegions returns " in a, b", or "" for no regions.
func inRegions(regions []gallery.RegionName) (text string) {
	separator := " in "
	for _, region := range regions {
		text = fmt.Sprint(text, separator, string(region))
		separator = ", "
	}
	return text
}

// CheckNotOnChannel refuses to delete a version that a channel serves or is moving to, or that a host is pinned to.
func CheckNotOnChannel(view *state.View, ref gallery.VersionRef) error {
	if c := view.ChannelHolding(ref); c != nil {
		return apply.Fail(gallery.ErrInUse, ref.String(), "it is on channel %s%s; move or delete the channel first",
			c.Name, inRegions(view.ChannelRegions(c, ref.Version)))
	}
	for _, r := range view.RolloutsOfImage(ref.ImageRef) {
		if r.Active() && r.Version == ref.Version {
			return apply.Fail(gallery.ErrInUse, ref.String(), "it is rolling out on channel %s; abort the rollout first", r.Channel)
		}
	}
	if pinned := hostsPinnedTo(view, ref); len(pinned) > 0 && view.Revocation(ref) == nil {
		return apply.Fail(gallery.ErrInUse, ref.String(), "it is pinned on %s; run loggia host unpin, or revoke the version first",
			apply.DescribeList(pinned, "host", func(h *gallery.Host) string { return h.Ref.Name }))
	}
	return nil
}

// DropFromChannels removes a deleted version from all stacks, rollouts and pins. Otherwise a new version with its number
// would be on the channels without anyone having moved them.
func DropFromChannels(tx *state.Tx, ref gallery.VersionRef) {
	DropFromRollouts(tx, ref)
	for _, host := range hostsPinnedTo(tx.View, ref) {
		putPin(tx, host, gallery.HostPin{Version: ref})
	}
	apply.Rewrite(tx, tx.Channels(ref.ImageRef), func(c *gallery.Channel) bool {
		return changeStacks(c, nil, func(stack channelStack) channelStack { return withoutVersion(stack, ref.Version) })
	})
}

func DropChannels(tx *state.Tx, image gallery.ImageRef) {
	for _, c := range tx.Channels(image) {
		dropChannel(tx, c)
	}
}

func DropChannelRegion(tx *state.Tx, region gallery.RegionName) {
	apply.Rewrite(tx, tx.AllChannels(), func(c *gallery.Channel) bool {
		before := len(c.Regional)
		c.Regional = slices.DeleteFunc(slices.Clone(c.Regional), func(s gallery.ChannelStack) bool { return s.Region == region })
		return len(c.Regional) < before
	})
}
