package status

import (
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
)

// Backlog orders the pending replicas of one region by what "latest" and the channels will name there.
// It caches its lookups, and is not safe for concurrent use.
type Backlog struct {
	view   *state.View
	region gallery.RegionName
	seen   map[gallery.ImageRef]bool
	// targets has the disks of the versions that an alias is moving to.
	targets map[gallery.DiskID]bool
	// steps has the disks of the versions that an alias would name on its way, with the versions that it is moving to.
	steps map[gallery.DiskID][]*gallery.ImageVersion
}

// NewBacklog returns the backlog of a region.
func NewBacklog(v *state.View, region gallery.RegionName) *Backlog {
	return &Backlog{
		view:    v,
		region:  region,
		seen:    map[gallery.ImageRef]bool{},
		targets: map[gallery.DiskID]bool{},
		steps:   map[gallery.DiskID][]*gallery.ImageVersion{},
	}
}

// Rank is higher for a replica that starts earlier: by priority, and within a priority first what an alias is moving to.
func (b *Backlog) Rank(r *gallery.Replica) int {
	b.load(r.Key.Disk)
	return rank(r.Priority, b.targets[r.Key.Disk])
}

func rank(p gallery.Priority, first bool) int {
	if first {
		return 2*p.Rank() + 1
	}
	return 2 * p.Rank()
}

// Superseded reports whether a replica must wait for a newer version. If it arrived first, the hosts that follow an
// alias would install it, and the newer one right afterwards. A paused or failing replication holds nothing back.
func (b *Backlog) Superseded(r *gallery.Replica) bool {
	b.load(r.Key.Disk)
	if b.targets[r.Key.Disk] {
		return false
	}
	underWay := func(target *gallery.Replica) bool {
		if target.Key.Region != b.region || target.Whole() || target.Paused != nil || target.Priority.Rank() < r.Priority.Rank() {
			return false
		}
		// A region that has just returned has not yet reported its stores, so r's own store counts as unreadable too.
		return target.Claim != nil || target.NextRetry.IsZero() && target.Reason != gallery.ReasonNoSource &&
			(b.view.Readable(target) || !b.view.Readable(r))
	}
	return slices.ContainsFunc(b.steps[r.Key.Disk], func(target *gallery.ImageVersion) bool {
		return slices.ContainsFunc(target.Disks, func(d gallery.VersionDisk) bool {
			return slices.ContainsFunc(b.view.ReplicasOfDisk(d.Disk), underWay)
		})
	})
}

// load evaluates the aliases of the definitions that use a disk.
func (b *Backlog) load(disk gallery.DiskID) {
	for _, user := range b.view.VersionsOfDisk(disk) {
		image := user.Ref.ImageRef
		if b.seen[image] {
			continue
		}
		b.seen[image] = true
		candidates := slices.DeleteFunc(b.view.Versions(image), func(row *gallery.ImageVersion) bool {
			return row.Publishing.ExcludedFromLatest(b.region)
		})
		slices.Reverse(candidates)
		b.addAlias(candidates, b.view.Latest(b.region, image))
		for _, c := range b.view.Channels(image) {
			candidates = nil
			for _, entry := range c.Stack(b.region) {
				candidates = append(candidates, b.view.Version(gallery.VersionRef{ImageRef: image, Version: entry.Version}))
			}
			b.addAlias(candidates, b.view.ChannelPosition(c, b.region, state.Owner).Current)
		}
	}
}

// addAlias takes the versions that an alias prefers, best first, and the one that it names in the region.
func (b *Backlog) addAlias(candidates []*gallery.ImageVersion, current *gallery.ImageVersion) {
	var target *gallery.ImageVersion
	for _, row := range candidates {
		if row == nil {
			continue
		}
		if current != nil && row.Ref == current.Ref {
			return
		}
		if _, targeted := row.Publishing.Target(b.region); !targeted || len(row.Imports) > 0 || b.view.Revocation(row.Ref) != nil {
			continue
		}
		if target == nil {
			target = row
		}
		for _, d := range row.Disks {
			if row == target {
				b.targets[d.Disk] = true
			} else {
				b.steps[d.Disk] = append(b.steps[d.Disk], target)
			}
		}
	}
}
