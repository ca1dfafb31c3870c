package state

import (
	"cmp"
	"slices"

	"loggia/gallery"
	"loggia/internal/feature"
)

// needs says which versions of a definition matter in the regions, and why. Retention keeps them, a new site gets them,
// and garbage collection lays out those that a region serves. It caches its lookups, and is not safe for concurrent use.
type needs struct {
	view     *View
	image    gallery.ImageRef
	fallback bool               // the version that would replace a revoked latest matters too
	joining  gallery.RegionName // if set, the region that is taken to be a target of every version
	latest   map[gallery.RegionName]regionLatest
	channels map[gallery.Version]string // see onChannel

	candidates map[gallery.RegionName][]*gallery.ImageVersion // see preferredTo
}

// regionLatest holds a region's latest version, and the one that would replace it if it were revoked. Each may be nil.
type regionLatest struct{ current, fallback *gallery.ImageVersion }

func newNeeds(v *View, image gallery.ImageRef) *needs {
	return &needs{
		view:       v,
		image:      image,
		latest:     map[gallery.RegionName]regionLatest{},
		candidates: map[gallery.RegionName][]*gallery.ImageVersion{},
	}
}

// ServedVersions returns what latest and the channels of a definition name in a region, highest first.
func (v *View) ServedVersions(image gallery.ImageRef, region gallery.RegionName) []*gallery.ImageVersion {
	latest, _ := newNeeds(v, image).latestIn(region)
	served := []*gallery.ImageVersion{latest}
	for _, c := range v.Channels(image) {
		served = append(served, v.ChannelPosition(c, region, Owner).Current)
	}
	served = slices.DeleteFunc(served, func(row *gallery.ImageVersion) bool { return row == nil })
	slices.SortFunc(served, func(a, b *gallery.ImageVersion) int { return b.Ref.Version.Compare(a.Ref.Version) })
	return slices.CompactFunc(served, func(a, b *gallery.ImageVersion) bool { return a.Ref == b.Ref })
}

// onChannel returns why a channel, a rollout or a pin needs a version, or "".
func (n *needs) onChannel(row *gallery.ImageVersion) string {
	if n.channels == nil {
		n.loadChannels()
	}
	return n.channels[row.Ref.Version]
}

func (n *needs) loadChannels() {
	v := n.view
	n.channels = map[gallery.Version]string{}
	for _, host := range v.PinnedHosts(n.image) {
		if pin := host.Pin(n.image); v.Revocation(pin.Version) == nil {
			n.channels[pin.Version.Version] = "pinned on a host"
		}
	}
	for _, r := range v.RolloutsOfImage(n.image) {
		if r.Active() {
			n.channels[r.Version] = "rolling out on channel " + string(r.Channel)
		}
	}
	for _, c := range v.Channels(n.image) {
		for _, region := range v.Regions() {
			n.loadChannel(c, region.Name)
		}
	}
}

func (n *needs) loadChannel(c *gallery.Channel, region gallery.RegionName) {
	v := n.view
	add := func(row *gallery.ImageVersion, reason string) {
		if row != nil && n.channels[row.Ref.Version] == "" {
			n.channels[row.Ref.Version] = reason + " of channel " + string(c.Name)
		}
	}
	for _, audience := range []Audience{Consumer, Owner} {
		p := v.ChannelPosition(c, region, audience)
		add(p.Previous, "rollback target")
		if p.Previous != nil && audience == Owner && v.VersionUnproven(p.Previous.Ref) {
			add(v.Fallback(p.Current, gallery.Selector{Channel: c.Name}, region), "fallback")
		}
		for _, row := range []*gallery.ImageVersion{p.Target, p.Current} {
			if row != nil {
				n.channels[row.Ref.Version] = "on channel " + string(c.Name)
			}
		}
	}

	_, to := n.rollback(c, region)
	if to != nil && v.Cluster() != nil && v.Cluster().Version >= feature.ArrivingRollbacks {
		if _, targeted := to.Publishing.Target(region); targeted || region == n.joining {
			add(to, "rollback target")
		}
	}
}

// rollback returns the version that a channel should serve in a region, and the one to which a rollback would move it.
// The region need not have them. Each may be nil.
func (n *needs) rollback(c *gallery.Channel, region gallery.RegionName) (from, to *gallery.ImageVersion) {
	for _, entry := range c.Stack(region) {
		row := n.view.Version(gallery.VersionRef{ImageRef: c.Image, Version: entry.Version})
		switch {
		case row == nil || n.view.Withheld(row.Ref, Owner) != nil:
		case from == nil:
			from = row
		default:
			return from, row
		}
	}
	return from, nil
}

// asLatest returns why latest needs a version, or "". If the only reason is that the version will become latest in a
// region once it is replicated there, it returns that region as arrivesIn instead.
func (n *needs) asLatest(row *gallery.ImageVersion) (reason string, arrivesIn gallery.RegionName) {
	for _, t := range row.Publishing.TargetRegions {
		latest, fallback := n.latestIn(t.Region)
		switch higher := latest == nil || n.view.CompareAsLatest(row, latest) > 0; {
		case row.Publishing.ExcludedFromLatest(t.Region):
		case higher && n.view.Revocation(row.Ref) != nil:
			return "revoked, and not yet replaced in " + string(t.Region), ""
		case higher:
			arrivesIn = cmp.Or(arrivesIn, t.Region)
		case isVersion(latest, row.Ref.Version):
			return "latest in " + string(t.Region), ""
		case n.view.Quarantine(latest.Ref) != nil && !n.newerOffered(row, t.Region):
			return "latest for other tenants in " + string(t.Region), ""
		case !n.readableIn(latest, t.Region) && n.newestReadable(row, t.Region):
			return "newest healthy version in " + string(t.Region), ""
		case isVersion(fallback, row.Ref.Version):
			reason = cmp.Or(reason, "fallback if latest is revoked in "+string(t.Region))
		}
	}
	return reason, arrivesIn
}

// latestIn returns a region's latest version, and the one that would replace it if it were revoked.
func (n *needs) latestIn(region gallery.RegionName) (current, fallback *gallery.ImageVersion) {
	l, known := n.latest[region]
	if !known {
		l.current = n.view.Latest(region, n.image)
		if l.current != nil && n.fallback {
			l.fallback = n.view.latest(n.image, region, Owner, l.current)
		}
		n.latest[region] = l
	}
	return l.current, l.fallback
}

// preferredTo returns the versions that latest prefers to row, which the region must not exclude.
func (n *needs) preferredTo(row *gallery.ImageVersion, region gallery.RegionName) []*gallery.ImageVersion {
	candidates, known := n.candidates[region]
	if !known {
		candidates = n.view.LatestCandidates(n.image, region)
		n.candidates[region] = candidates
	}
	at, _ := slices.BinarySearchFunc(candidates, row, func(a, b *gallery.ImageVersion) int { return n.view.CompareAsLatest(b, a) })
	return candidates[:at]
}

// newerOffered reports whether the consumers of a shared gallery get a newer version than row as latest.
func (n *needs) newerOffered(row *gallery.ImageVersion, region gallery.RegionName) bool {
	for _, newer := range n.preferredTo(row, region) {
		if slices.Contains(n.view.OfferedRegions(newer), region) {
			return true
		}
	}
	return false
}

func (n *needs) readableIn(row *gallery.ImageVersion, region gallery.RegionName) bool {
	return slices.ContainsFunc(n.view.ObservedStatus(row), func(s gallery.RegionStatus) bool {
		return s.Region == region && s.Present
	})
}

// newestReadable reports whether row is the highest candidate for latest that is readable in the region.
func (n *needs) newestReadable(row *gallery.ImageVersion, region gallery.RegionName) bool {
	for _, newer := range n.preferredTo(row, region) {
		if n.view.Revocation(newer.Ref) == nil && n.readableIn(newer, region) {
			return false
		}
	}
	return n.readableIn(row, region)
}
