package releases

import (
	"cmp"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

func channelRestore(e *apply.Entry, c *command.ChannelRestore) (*apply.None, error) {
	e.AddNote("restored from a catalog")
	old, err := channelToSet(e.Tx, &command.ChannelSet{Image: c.Image, Name: c.Name, If: c.If})
	if err != nil {
		return nil, err
	}
	row := *old
	row.RequiredKey = cmp.Or(c.Key, old.RequiredKey)
	row.RequiredChannel = cmp.Or(c.Required, old.RequiredChannel)
	row.Default = nil
	row.Regional = nil

	indexes := pushIndexes(e, c.Stacks)
	for _, s := range c.Stacks {
		if err := restoreStack(e, &row, s, indexes); err != nil {
			return nil, apply.WithResource(err, row.String())
		}
	}

	moved := slices.ContainsFunc(e.Regions(), func(r *gallery.Region) bool {
		return !sameVersions(top(old.Stack(r.Name)), top(row.Stack(r.Name)))
	})
	if moved {
		abortRollout(e, authorOf(e, ""), e.Rollout(c.Image, c.Name), gallery.RolloutByMove)
	}
	if moved && len(row.Default) > 0 {
		forgetAbort(e.Tx, c.Image, c.Name, row.Default[0].Version)
	}
	for _, region := range e.Regions() {
		for _, entry := range pushedSince(old.Stack(region.Name), row.Stack(region.Name)) {
			setSkipped(e.Tx, gallery.VersionRef{ImageRef: c.Image, Version: entry.Version}, false)
		}
	}
	if _, err := dropUnsigned(e, &row); err != nil {
		return nil, err
	}
	putChannel(e, &row)
	return nil, nil
}

func top(stack channelStack) channelStack { return stack[:min(len(stack), 1)] }

// pushedSince returns the entries of a later stack to which the channel must have been set after it had the earlier one.
func pushedSince(earlier, later channelStack) channelStack {
	return slices.DeleteFunc(slices.Clone(later), func(x gallery.ChannelEntry) bool {
		return slices.ContainsFunc(earlier, func(y gallery.ChannelEntry) bool { return x.Version == y.Version })
	})
}

// pushIndexes returns a ChannelEntry.Index for each version, from which a rollback tells which one was set last. A version
// that lies below another in some region counts as set before it. All count as set since the last recovery.
func pushIndexes(e *apply.Entry, stacks []command.RestoredStack) map[gallery.Version]uint64 {
	sinceRecovery := e.Index() - min(e.Index(), e.Cluster().Generation)
	indexes := map[gallery.Version]uint64{}
	for _, s := range stacks {
		for depth, number := range s.Versions {
			index := e.Index() - min(uint64(depth), sinceRecovery)
			indexes[number] = min(index, cmp.Or(indexes[number], index))
		}
	}
	return indexes
}

// restoreStack adds one stack to a channel, and records the version that it serves as a move.
func restoreStack(e *apply.Entry, c *gallery.Channel, s command.RestoredStack, indexes map[gallery.Version]uint64) error {
	var regions []gallery.RegionName
	if s.Region != "" {
		regions = append(regions, s.Region)
	}
	if err := checkChannelRegions(e.View, regions); err != nil {
		return err
	}

	var stack channelStack
	served := false
	for _, number := range s.Versions {
		ref := gallery.VersionRef{ImageRef: c.Image, Version: number}
		if !served && e.Revocation(ref) == nil {
			if err := checkChannelVersion(e.View, c, number, nil); err != nil {
				return err
			}
			served = true
			e.AddNote("set to " + number.String() + inRegions(regions))
			recordChannelMove(e, authorOf(e, ""), c, gallery.ChannelActionSet, number, regions)
		}
		if e.Version(ref) != nil && signedForChannel(e.View, c, number) {
			stack = append(stack, gallery.ChannelEntry{Version: number, Index: indexes[number]})
		}
	}

	if s.Region == "" {
		c.Default = stack
	} else if !slices.Equal(stack, c.Default) {
		c.Regional = append(c.Regional, gallery.ChannelStack{Region: s.Region, Entries: stack})
	}
	return nil
}

// LeaveRecoveredChannels takes a version off the stacks that have had it since before the last recovery.
func LeaveRecoveredChannels(tx *state.Tx, ref gallery.VersionRef) {
	recovered := func(x gallery.ChannelEntry) bool {
		return x.Version == ref.Version && x.Index < tx.Cluster().Generation
	}
	apply.Rewrite(tx, tx.Channels(ref.ImageRef), func(c *gallery.Channel) bool {
		return changeStacks(c, nil, func(stack channelStack) channelStack { return slices.DeleteFunc(slices.Clone(stack), recovered) })
	})
}
