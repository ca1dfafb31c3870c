package cataloger

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/data/catalog"
)

// judgeChannels compares the channels in a later entry of a definition with the cluster's.
func (j *judge) judgeChannels(rec record) {
	entry := rec.definition
	image, _ := gallery.ParseImageRef(entry.Subscription, entry.Name) // checked by Decode
	if j.view.Image(image) == nil && !j.hasNewcomer(image) {
		return
	}
	for _, c := range entry.Channels {
		j.judgeChannel(rec, image, c)
	}

	for _, own := range j.view.Channels(image) {
		listed := slices.ContainsFunc(entry.Channels, func(c catalog.Channel) bool { return c.Name == string(own.Name) })
		if listed || afterRecovery(j.view, lastMove(own)) || !j.recovery.KnownTo(rec.writer, lastMove(own)) {
			continue
		}
		f := finding(v1.LaterChannel, entry.Subscription, entry.Name+"/"+string(own.Name), "it was deleted")
		f.Channel = &v1.LaterChannelState{Deleted: true}
		j.report(rec, f)
	}
}

func (j *judge) hasNewcomer(image gallery.ImageRef) bool {
	for ref := range j.newcomers {
		if ref.ImageRef == image.Fold() {
			return true
		}
	}
	return false
}

func (j *judge) judgeChannel(rec record, image gallery.ImageRef, later catalog.Channel) {
	own := j.view.Channel(image, gallery.ChannelName(later.Name))
	moved := cmp.Or(later.Moved, rec.writer.Time) // release 0.7.0 did not record Moved; the entry's time is an upper bound
	if j.outdated(rec, later.Name, moved) {
		return
	}
	change := &v1.LaterChannelState{Created: own == nil}
	f := finding(v1.LaterChannel, image.Subscription, rec.definition.Name+"/"+later.Name, "")
	var details []string
	if own == nil {
		own = &gallery.Channel{Image: image}
		details = append(details, "it was created")
	} else {
		f.ETag = strconv.FormatUint(own.ETag, 10)
	}

	switch {
	case later.RequiredKey == own.RequiredKey:
	case own.RequiredKey == "":
		change.RequiredKey = later.RequiredKey
		details = append(details, "it requires a signature")
	default:
		details = append(details, "its required key was changed")
		f.Conflict = "a store cannot replace a required key; change it with loggia channel set, or dismiss the change"
	}

	switch {
	case later.RequiredChannel == string(own.RequiredChannel):
	case own.RequiredChannel == "":
		change.RequiredChannel = later.RequiredChannel
		details = append(details, "it requires channel "+later.RequiredChannel)
	default:
		details = append(details, "its required channel became "+cmp.Or(later.RequiredChannel, "none"))
		f.Conflict = cmp.Or(f.Conflict,
			"a store cannot replace a required channel; change it with loggia channel set, or dismiss the change")
	}

	if known := j.lastRecoveredMove(own); !moved.Before(known) {
		plan := j.planChannel(image, own, later)
		if len(plan.details) > 0 {
			change.Moves = plan.moves
			change.Stacks = plan.stacks
			if !j.recovery.KnownTo(rec.writer, known) {
				plan.conflict = "it was moved in a cluster from an older backup; move it with loggia channel set, or dismiss the change"
			}
		}
		details = append(details, plan.details...)
		f.Conflict = cmp.Or(f.Conflict, plan.conflict)
	}

	f.Detail = strings.Join(details, "; ")
	f.Agrees = len(details) == 0
	f.Channel = change
	movedBack := afterRecovery(j.view, later.Moved) && !afterRecovery(j.view, lastMove(own))
	if !f.Agrees || movedBack {
		f.Holders = j.describedBy(rec.definition.Resource)
		j.report(rec, f)
	}
}

// lastRecoveredMove returns the time of a channel's last move in the recovered state, or zero.
func (j *judge) lastRecoveredMove(c *gallery.Channel) time.Time {
	for _, move := range c.History {
		if isMove(move) && !afterRecovery(j.view, move.Time) {
			return move.Time
		}
	}
	return time.Time{}
}

func numberKey(image gallery.ImageRef, number string) gallery.VersionRef {
	version, err := gallery.ParseVersion(number)
	if err != nil { // the number is empty, because the channel serves no version
		return gallery.VersionRef{}
	}
	return nameKey(gallery.VersionRef{ImageRef: image, Version: version})
}

// movedByOperator reports whether a channel has been moved in a region since the recovery. Such a move is a newer
// decision than any catalog entry. When checking a single region, it ignores a rollback of all regions and a move of
// all regions to the version common, because a takeover begins with such a move and may have been interrupted after it.
func (j *judge) movedByOperator(c *gallery.Channel, region gallery.RegionName, common string) bool {
	return slices.ContainsFunc(c.History, func(move gallery.ChannelMove) bool {
		concerns := len(move.Regions) == 0 || slices.Contains(move.Regions, region)
		if !isMove(move) || !concerns || !afterRecovery(j.view, move.Time) {
			return false
		}
		beginsTakeover := len(move.Regions) == 0 && (move.Action == gallery.ChannelActionRollback || move.Version.String() == common)
		return region == "" || !beginsTakeover
	})
}

// isMove reports whether an item of a channel's history sets the channel or rolls it back. The other items record
// decisions about a version, such as its revocation.
func isMove(move gallery.ChannelMove) bool {
	return move.Action == gallery.ChannelActionSet || move.Action == gallery.ChannelActionRollback
}
