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

var signatures = &table[gallery.Signature]{name: "signature",
	key: func(s *gallery.Signature) []byte { return text(versionKey(s.Version), s.ID) }}

// Signatures returns the signatures of a version, which may be soft-deleted, ordered by id.
func (v *View) Signatures(ref gallery.VersionRef) []*gallery.Signature {
	return list(v, signatures, "id", versionKey(ref))
}
