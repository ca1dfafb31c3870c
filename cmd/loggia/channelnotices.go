package main

import (
	"context"
	"fmt"
	"slices"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/lookup"
)

func channelNames(ctx context.Context, cl *client.Client, galleryName, image string) (names []string, _ error) {
	channels, err := cl.Channels(ctx, galleryName, image)
	for _, channel := range channels.Value {
		names = append(names, channel.Name)
	}
	return names, err
}

// reportNewChannel says that channel set created a channel, because a typo would otherwise look like a release.
func (c *cli) reportNewChannel(channel v1.Channel, existing []string) {
	if slices.Contains(existing, channel.Name) {
		return
	}
	image := channel.Gallery + "/" + channel.Image
	c.notef("created channel %s/%s", image, channel.Name)
	if similar := lookup.Nearest(channel.Name, existing); similar != "" {
		c.warnf("did you mean %s/%s? It has not moved; remove the new channel with loggia channel delete %s/%s",
			image, similar, image, channel.Name)
	}
}

// rollbackWarnings names the regions in which a rollback took effect without changing what hosts get.
func rollbackWarnings(before, after v1.Channel) (warnings []string) {
	type outcome struct{ version, why string }
	var outcomes []outcome
	regions := map[outcome][]string{}
	unchanged := slices.Equal(before.Regions, after.Regions) // older servers do not report a revoked entry
	for _, was := range before.Regions {
		i := slices.IndexFunc(after.Regions, func(r v1.ChannelRegion) bool { return r.Name == was.Name })
		if i < 0 || was.Version == "" || after.Regions[i].Version != was.Version {
			continue
		}
		now, o := after.Regions[i], outcome{version: was.Version}
		switch {
		case was.Revoked != "" && now.Revoked != was.Revoked:
			o.why = "only removed the revoked " + was.Revoked
		case was.Pending != "" && now.Pending != was.Pending:
			o.why = "only canceled the move to " + was.Pending
		case unchanged:
			o.why = "removed a version that was not being served"
		default:
			continue
		}
		if now.Pending == "" && now.Previous != "" {
			o.why += "; roll back again to go to " + now.Previous
		}
		if regions[o] == nil {
			outcomes = append(outcomes, o)
		}
		regions[o] = append(regions[o], was.Name)
	}
	for _, o := range outcomes {
		warnings = append(warnings, fmt.Sprintf("hosts in %s still get %s: the rollback %s", abridge(regions[o], 5), o.version, o.why))
	}
	return warnings
}
