package replication

import (
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

// backlog orders the pending replicas of one region by what "latest" and the channels will name there.
// It caches its lookups, and is not safe for concurrent use.
type backlog struct {
	view   *state.View
	region gallery.RegionName
	seen   map[gallery.ImageRef]bool
	users  map[gallery.DiskID][]*gallery.ImageVersion
	// targets has the disks of the versions that an alias is moving to.
	targets map[gallery.DiskID]bool
	// steps has the disks of the versions that an alias would name on its way, with the versions that it is moving to.
	steps map[gallery.DiskID][]*gallery.ImageVersion
	// fixes has the steps that are worth installing: those published after that version, and the best one if the alias names
	// nothing yet.
	fixes map[gallery.DiskID]bool
}

func newBacklog(v *state.View, region gallery.RegionName) *backlog {
	return &backlog{
		view:    v,
		region:  region,
		seen:    map[gallery.ImageRef]bool{},
		users:   map[gallery.DiskID][]*gallery.ImageVersion{},
		targets: map[gallery.DiskID]bool{},
		fixes:   map[gallery.DiskID]bool{},
		steps:   map[gallery.DiskID][]*gallery.ImageVersion{},
	}
}

// versionsOf returns the versions that use a disk.
func (b *backlog) versionsOf(disk gallery.DiskID) []*gallery.ImageVersion {
	users, known := b.users[disk]
	if !known {
		users = b.view.VersionsOfDisk(disk)
		b.users[disk] = users
	}
	return users
}

// rank returns the rank of a replica's priority, or withdrawnRank.
func (b *backlog) rank(r *gallery.Replica) int {
	offered := func(row *gallery.ImageVersion) bool {
		_, targeted := row.Publishing.Target(b.region)
		return targeted && b.view.Revocation(row.Ref) == nil
	}
	located := func(row *gallery.Snapshot) bool { return row.Location == b.region }
	if slices.ContainsFunc(b.versionsOf(r.Key.Disk), offered) || slices.ContainsFunc(b.view.SnapshotsOfDisk(r.Key.Disk), located) {
		return r.Priority.Rank()
	}
	return withdrawnRank
}

// created returns when the newest version was published that needs a replica. It is zero for that of a snapshot.
func (b *backlog) created(r *gallery.Replica) (newest time.Time) {
	for _, row := range b.versionsOf(r.Key.Disk) {
		if _, targeted := row.Publishing.Target(b.region); targeted && row.Created.After(newest) {
			newest = row.Created
		}
	}
	return newest
}

// isRelease reports whether an alias is moving to a version with the replica's disk.
func (b *backlog) isRelease(r *gallery.Replica) bool {
	b.load(r.Key.Disk)
	return b.targets[r.Key.Disk]
}

// isFix reports whether the replica's disk is in b.fixes.
func (b *backlog) isFix(r *gallery.Replica) bool {
	b.load(r.Key.Disk)
	return b.fixes[r.Key.Disk]
}

// newerReleases returns the replicas that r should wait for. If it arrived first, the hosts that follow an alias would
// install it, and the newer version right afterwards. A paused or failing replication holds nothing back.
func (b *backlog) newerReleases(r *gallery.Replica) (out []gallery.ReplicaKey) {
	if b.isRelease(r) {
		return nil
	}
	underWay := func(target *gallery.Replica) bool {
		if target.Key.Region != b.region || target.Whole() || target.Paused != nil || target.Priority.Rank() < r.Priority.Rank() {
			return false
		}
		// A region that has just returned has not yet reported its stores, so r's own store counts as unreadable too.
		return target.Claim != nil || target.NextRetry.IsZero() && target.Reason != gallery.ReasonNoSource &&
			(b.view.Readable(target) || !b.view.Readable(r))
	}
	for _, target := range b.steps[r.Key.Disk] {
		for _, d := range target.Disks {
			for _, row := range b.view.ReplicasOfDisk(d.Disk) {
				if underWay(row) {
					out = append(out, row.Key)
				}
			}
		}
	}
	return out
}

// load evaluates the aliases of the definitions that use a disk.
func (b *backlog) load(disk gallery.DiskID) {
	for _, user := range b.versionsOf(disk) {
		image := user.Ref.ImageRef
		if b.seen[image] {
			continue
		}
		b.seen[image] = true
		candidates := b.view.LatestCandidates(image, b.region)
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
func (b *backlog) addAlias(candidates []*gallery.ImageVersion, current *gallery.ImageVersion) {
	var target *gallery.ImageVersion
	unserved := current == nil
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
				continue
			}
			b.steps[d.Disk] = append(b.steps[d.Disk], target)
			if unserved || row.Created.After(target.Created) {
				b.fixes[d.Disk] = true
			}
		}
		unserved = unserved && row == target
	}
}
