package state

import (
	"slices"

	"loggia/gallery"
)

var channels = &table[gallery.Channel]{name: "channel",
	key: func(c *gallery.Channel) []byte { return text(imageKey(c.Image), c.Name) }}

// Channel returns one channel.
func (v *View) Channel(image gallery.ImageRef, name gallery.ChannelName) *gallery.Channel {
	return find(v, channels, text(imageKey(image), name))
}

// Channels returns the channels of a definition, ordered by name.
func (v *View) Channels(image gallery.ImageRef) []*gallery.Channel {
	return list(v, channels, "id", imageKey(image))
}

// AllChannels returns the channels of all definitions.
func (v *View) AllChannels() []*gallery.Channel { return list(v, channels, "id", nil) }

// ChannelPosition holds the versions that a channel selects in one region. Each may be nil.
type ChannelPosition struct {
	Target   *gallery.ImageVersion // the newest that is not withheld; the region may not have it yet
	Current  *gallery.ImageVersion // what the region serves
	Previous *gallery.ImageVersion // what it would serve without Current
}

// ChannelPosition evaluates a channel's stack in a region. The row need not be stored.
func (v *View) ChannelPosition(c *gallery.Channel, region gallery.RegionName, audience Audience) (p ChannelPosition) {
	for _, entry := range c.Stack(region) {
		row := v.Version(gallery.VersionRef{ImageRef: c.Image, Version: entry.Version})
		if row == nil || v.Withheld(row.Ref, audience) != nil {
			continue
		}
		if p.Target == nil {
			p.Target = row
		}
		if !v.servable(row, region, audience) {
			continue
		}
		if p.Current != nil {
			p.Previous = row
			break
		}
		p.Current = row
	}
	return p
}

// ChannelHolding returns a channel that serves a version in some region or is moving to it, or nil.
func (v *View) ChannelHolding(ref gallery.VersionRef) *gallery.Channel {
	for _, c := range v.Channels(ref.ImageRef) {
		if len(v.ChannelRegions(c, ref.Version)) > 0 {
			return c
		}
	}
	return nil
}

// ChannelRegions returns the regions in which a channel serves a version or is moving to it.
func (v *View) ChannelRegions(c *gallery.Channel, version gallery.Version) (regions []gallery.RegionName) {
	for _, region := range v.Regions() {
		if !slices.ContainsFunc(c.Stack(region.Name), func(e gallery.ChannelEntry) bool { return e.Version == version }) {
			continue
		}
		if p := v.ChannelPosition(c, region.Name, Owner); isVersion(p.Target, version) || isVersion(p.Current, version) {
			regions = append(regions, region.Name)
		}
	}
	return regions
}

func isVersion(row *gallery.ImageVersion, version gallery.Version) bool {
	return row != nil && row.Ref.Version == version
}

// channelExemptions returns, for each version that a channel, rollout or pin needs, the reason why retention must keep it.
func (v *View) channelExemptions(image gallery.ImageRef) map[gallery.Version]string {
	reasons := map[gallery.Version]string{}
	for _, host := range PinnedHosts(v, image) {
		if pin := host.Pin(image); v.Revocation(pin.Version) == nil {
			reasons[pin.Version.Version] = "pinned on a host"
		}
	}

	for _, r := range Rollouts(v).OfImage(image) {
		if r.Active() {
			reasons[r.Version] = "rolling out on channel " + string(r.Channel)
		}
	}

	for _, c := range v.Channels(image) {
		for _, region := range v.Regions() {
			for _, audience := range []Audience{Consumer, Owner} {
				p := v.ChannelPosition(c, region.Name, audience)
				if p.Previous != nil && reasons[p.Previous.Ref.Version] == "" {
					reasons[p.Previous.Ref.Version] = "rollback target of channel " + string(c.Name)
				}
				if p.Previous != nil && audience == Owner && Rollouts(v).Unproven(p.Previous.Ref) {
					if next := Fallback(v, p.Current, gallery.Selector{Channel: c.Name}, region.Name); reasons[next.Ref.Version] == "" {
						reasons[next.Ref.Version] = "fallback of channel " + string(c.Name)
					}
				}
				for _, row := range []*gallery.ImageVersion{p.Target, p.Current} {
					if row != nil {
						reasons[row.Ref.Version] = "on channel " + string(c.Name)
					}
				}
			}
		}
	}
	return reasons
}

var signatures = &table[gallery.Signature]{name: "signature",
	key: func(s *gallery.Signature) []byte { return text(versionKey(s.Version), s.ID) }}

// Signatures returns the signatures of a version, which may be soft-deleted, ordered by id.
func (v *View) Signatures(ref gallery.VersionRef) []*gallery.Signature {
	return list(v, signatures, "id", versionKey(ref))
}
