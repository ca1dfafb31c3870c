package state

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"loggia/gallery"
)

// Audience says who reads a version, and so which versions are hidden.
type Audience int

// The audiences.
const (
	Owner    Audience = iota // reads through the gallery's own name
	Consumer                 // reads through a shared or community name; quarantined and encrypted versions are hidden

	// The aliases of a feed skip versions that have no digests yet.
	privateFeed   // quarantined versions are hidden
	anonymousFeed // quarantined and encrypted versions are hidden
)

// Revocation returns why a version is revoked, or nil.
func (v *View) Revocation(ref gallery.VersionRef) *gallery.Revocation {
	if m := v.Moderation(ref); m != nil {
		return m.Revocation
	}
	return nil
}

// Withheld returns nil, or why an audience may not read a version: ErrRevoked with the owner's reason, or ErrNotFound
// for a consumer of a quarantined version. The error names neither gallery nor image, so consumers may see it.
func (v *View) Withheld(ref gallery.VersionRef, audience Audience) error {
	if audience == anonymousFeed {
		if row := v.Version(ref); row == nil || row.Encrypted() {
			return errNoVersion()
		}
	}
	switch m := v.Moderation(ref); {
	case m == nil:
	case m.Quarantine != nil && audience != Owner:
		return errNoVersion()
	case m.Revocation != nil:
		return &gallery.Error{Kind: gallery.ErrRevoked,
			Message: fmt.Sprintf("version %s was revoked: %s", ref.Version, m.Revocation.Reason)}
	}
	return nil
}

func errNoVersion() error {
	return &gallery.Error{Kind: gallery.ErrNotFound, Message: "no such version"}
}

// Resolve returns the version that a selector names in a region, if the audience may read it. Every read of a version's
// bytes starts here. "latest" and channels skip versions that are withheld or incomplete in the region; the empty
// region means any. A number does not depend on the region.
//
// Errors are *gallery.Error and name neither gallery nor image. Their Field is "region" if only the region lacks a version.
func (v *View) Resolve(image gallery.ImageRef, s gallery.Selector, region gallery.RegionName,
	audience Audience) (*gallery.ImageVersion, error) {
	switch {
	case s.Channel != "":
		return v.resolveChannel(image, s.Channel, region, audience)
	case s.Number == nil:
		if row := v.latest(image, region, audience, nil); row != nil {
			return row, nil
		}
		return nil, errNotInRegion("no latest version exists in %s", cmp.Or(region, "any region"))
	}
	row := v.Version(gallery.VersionRef{ImageRef: image, Version: *s.Number})
	if row == nil || audience == Consumer && row.Encrypted() {
		return nil, errNoVersion()
	}
	if err := v.Withheld(row.Ref, audience); err != nil {
		return nil, err
	}
	return row, nil
}

func errNotInRegion(format string, args ...any) error {
	return &gallery.Error{Kind: gallery.ErrNotFound, Field: "region", Message: fmt.Sprintf(format, args...)}
}

func (v *View) resolveChannel(image gallery.ImageRef, name gallery.ChannelName, region gallery.RegionName,
	audience Audience) (*gallery.ImageVersion, error) {
	c := v.Channel(image, name)
	if c == nil {
		return nil, &gallery.Error{Kind: gallery.ErrNotFound,
			Message: fmt.Sprintf("no channel %q; use a version number, latest or an existing channel", name)}
	}
	var best *gallery.ImageVersion
	for _, r := range v.Regions() {
		if region != "" && r.Name != region {
			continue
		}
		row := v.ChannelPosition(c, r.Name, audience).Current
		if row != nil && (best == nil || best.Ref.Version.Compare(row.Ref.Version) < 0) {
			best = row
		}
	}
	if best != nil {
		return best, nil
	}
	if stack := c.Stack(region); len(stack) > 0 && v.ChannelPosition(c, region, audience).Target == nil {
		err := v.Withheld(gallery.VersionRef{ImageRef: image, Version: stack[0].Version}, audience)
		if gallery.KindOf(err) == gallery.ErrRevoked {
			return nil, err // the channel has no earlier version to fall back to
		}
	}
	return nil, errNotInRegion("channel %s has no complete version in %s", name, cmp.Or(region, "any region"))
}

// servable reports whether a region has every disk of a version, in a form that the audience can get.
func (v *View) servable(row *gallery.ImageVersion, region gallery.RegionName, audience Audience) bool {
	return (audience != Consumer || !row.Encrypted()) && (!audience.isFeed() || v.FeedDigests(row.Ref).Complete()) &&
		slices.ContainsFunc(v.pullStatus(row), func(s gallery.RegionStatus) bool { return s.Region == region && s.Present })
}

// Aliases returns a function that lists the aliases that resolve to a version of the definition, "latest" first.
// The function caches its lookups, so that a long list stays cheap. It is not safe for concurrent use.
func (v *View) Aliases(image gallery.ImageRef, audience Audience) func(*gallery.ImageVersion) []gallery.Alias {
	type lookup struct {
		selector gallery.Selector
		region   gallery.RegionName
	}
	selectors := []gallery.Selector{{}}
	resolved := map[lookup]*gallery.ImageVersion{}
	for _, c := range v.Channels(image) {
		selectors = append(selectors, gallery.Selector{Channel: c.Name})
	}
	return func(row *gallery.ImageVersion) (aliases []gallery.Alias) {
		for _, s := range selectors {
			alias := gallery.Alias{Selector: s}
			for _, t := range row.Publishing.TargetRegions {
				key := lookup{s, t.Region}
				if _, known := resolved[key]; !known {
					resolved[key], _ = v.Resolve(image, s, t.Region, audience) // nil if the region has none
				}
				if isVersion(resolved[key], row.Ref.Version) {
					alias.Regions = append(alias.Regions, t.Region)
				}
			}
			if len(alias.Regions) > 0 {
				aliases = append(aliases, alias)
			}
		}
		return aliases
	}
}

// LostAliases predicts which aliases would no longer resolve, and in which regions, if a stored version's publishing
// profile were replaced with after. A nil profile stands for deleting or revoking the version.
func (v *View) LostAliases(ref gallery.VersionRef, after *gallery.PublishingProfile) (lost []gallery.Alias) {
	row := v.Version(ref)
	if row == nil {
		return nil
	}
	for _, alias := range v.Aliases(ref.ImageRef, Owner)(row) {
		alias.Regions = slices.DeleteFunc(alias.Regions, func(region gallery.RegionName) bool {
			stays := after != nil && slices.ContainsFunc(after.TargetRegions, func(t gallery.TargetRegion) bool {
				return t.Region == region
			})
			return stays && (alias.Selector.Channel != "" || !after.ExcludedFromLatest(region)) ||
				v.Fallback(row, alias.Selector, region) != nil
		})
		if len(alias.Regions) > 0 {
			lost = append(lost, alias)
		}
	}
	return lost
}

// Fallback returns what "latest" or a channel would resolve to in a region without row, its present version, or nil.
func (v *View) Fallback(row *gallery.ImageVersion, alias gallery.Selector, region gallery.RegionName) *gallery.ImageVersion {
	if channel := v.Channel(row.Ref.ImageRef, alias.Channel); channel != nil {
		reordered := &gallery.Channel{Image: channel.Image, Default: v.FallbackOrder(channel.Stack(region), row.Ref)}
		return v.ChannelPosition(reordered, region, Owner).Previous
	}
	return v.latest(row.Ref.ImageRef, region, Owner, row)
}

// RegionsWithoutLatest lists the regions that have a complete version of a definition but no "latest", because all
// such versions are excluded or revoked.
func (v *View) RegionsWithoutLatest(image gallery.ImageRef) (regions []gallery.RegionName) {
	resolved := map[gallery.RegionName]bool{}
	for next := range v.iterate(versions.name, "id", imageKey(image), true) {
		row := next.(*gallery.ImageVersion)
		for _, t := range row.Publishing.TargetRegions {
			if resolved[t.Region] || !v.servable(row, t.Region, Owner) {
				continue
			}
			resolved[t.Region] = true
			if v.Latest(t.Region, image) == nil {
				regions = append(regions, t.Region)
			}
		}
	}
	slices.Sort(regions)
	return regions
}

// RevocationUndone returns the index at which a version's revocation was last undone, or 0.
func (v *View) RevocationUndone(ref gallery.VersionRef) uint64 {
	if m := v.Moderation(ref); m != nil {
		return m.RevocationUndone
	}
	return 0
}

// ServedIn returns a function that lists which of the given regions may have served a version: those that it targets,
// that hold one of its disks, or that it used to target. The last case matters because a partitioned region does not
// learn that it is no longer a target.
func (v *View) ServedIn(regions []gallery.RegionName) func(*gallery.ImageVersion) []gallery.RegionName {
	type stay struct {
		version gallery.VersionRef
		created int64
		region  gallery.RegionName
	}
	former := sync.OnceValue(func() map[stay]bool {
		stays := map[stay]bool{}
		for next := range v.iterate(usageRecords.name, "id", nil, false) {
			record := next.(*gallery.UsageRecord)
			for _, set := range record.Sets {
				if slices.Contains(regions, set.Region) {
					stays[stay{record.Version, record.Created.UnixNano(), set.Region}] = true
				}
			}
		}
		return stays
	})

	return func(row *gallery.ImageVersion) (served []gallery.RegionName) {
		for _, region := range regions {
			holds := func(d gallery.VersionDisk) bool {
				return slices.ContainsFunc(v.ReplicasOfDisk(d.Disk), func(r *gallery.Replica) bool { return r.Key.Region == region })
			}
			_, targeted := row.Publishing.Target(region)
			if targeted || slices.ContainsFunc(row.Disks, holds) || former()[stay{row.Ref, row.Created.UnixNano(), region}] {
				served = append(served, region)
			}
		}
		return served
	}
}
