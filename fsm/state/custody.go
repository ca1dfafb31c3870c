package state

import (
	"cmp"
	"iter"
	"slices"

	"loggia/gallery"
	"loggia/internal/digest"
)

var leaseHistories = &table[gallery.LeaseHistory]{name: "leaseHistory",
	key: func(h *gallery.LeaseHistory) []byte { return repositoryKey(h.Repository) }}

func keptDisk(t *gallery.Tombstone) []byte {
	if !t.Kept {
		return nil
	}
	return key(t.Disk)
}

func diskContent(d *gallery.Disk) []byte { return append(key(d.Domain), d.Root[:]...) }

func diskToReadBack(d *gallery.Disk) []byte {
	if d.ReadBackAfter == 0 {
		return nil
	}
	return key(d.ID)
}

// The queries in this file decide whether stored data may be deleted. Most concern kept copies. A kept copy is the data
// of a removed replica, which stays in its store until a remaining replica has been read in full and verified. That read
// is called a read-back.

// KeptCopies returns the tombstones of all kept copies, by disk.
func (v *View) KeptCopies() []*gallery.Tombstone { return list(v, tombstones, "kept", nil) }

// KeptCopiesOfDisk returns the tombstones of a disk's kept copies.
func (v *View) KeptCopiesOfDisk(id gallery.DiskID) []*gallery.Tombstone {
	return list(v, tombstones, "kept", key(id))
}

// KeptCopiesInStore returns the tombstones of a store's kept copies.
func (v *View) KeptCopiesInStore(id gallery.StoreID) []*gallery.Tombstone {
	return slices.DeleteFunc(v.KeptCopies(), func(t *gallery.Tombstone) bool { return t.Repository.Store != id })
}

// ReleasedCopies returns the tombstones of the copies that a repository's current or next collection deletes in favor of a
// replica elsewhere. It omits disks with a damaged replica, whose chunks a collection keeps anyway, and those whose new
// replica waits for the space in this store. Apply depends on the result.
func (v *View) ReleasedCopies(k gallery.RepositoryKey) []*gallery.Tombstone {
	condemned := v.Repository(k).Condemned
	exempt := func(r *gallery.Replica) bool {
		return r.Damaged() || r.Store == k.Store && r.Reason == gallery.ReasonStoreFull && v.ReplicaToReadBack(r.Key.Disk) == nil
	}
	return slices.DeleteFunc(v.Tombstones(k), func(t *gallery.Tombstone) bool {
		afterMark := condemned != nil && t.Index > condemned.Epoch
		if t.Kept || t.Root.IsZero() || afterMark {
			return true
		}
		replicas := v.ReplicasOfDisk(t.Disk)
		return !slices.ContainsFunc(replicas, (*gallery.Replica).Whole) || slices.ContainsFunc(replicas, exempt) ||
			v.RepositoryHolds(k, t.Disk)
	})
}

// AwaitingSweep returns a disk's Released copies that a pending deletion list may include.
func (v *View) AwaitingSweep(id gallery.DiskID) (out []*gallery.Tombstone) {
	for _, s := range v.Stores("") {
		for _, r := range v.RepositoriesOfStore(s.ID) {
			if r.Condemned != nil {
				out = append(out, slices.DeleteFunc(v.ReleasedCopies(r.Key), func(t *gallery.Tombstone) bool { return t.Disk != id })...)
			}
		}
	}
	return out
}

// ReadBacks returns the disks that wait for a read-back, each with the log index after which it must begin.
func (v *View) ReadBacks() map[gallery.DiskID]uint64 {
	requested := map[gallery.DiskID]uint64{}
	for _, d := range list(v, disks, "readBack", nil) {
		requested[d.ID] = d.ReadBackAfter
	}
	for _, t := range v.KeptCopies() {
		requested[t.Disk] = max(requested[t.Disk], t.Index)
	}
	return requested
}

// DisksWithContent iterates over the disks of a domain that have the given root.
func (v *View) DisksWithContent(domain gallery.Domain, root digest.Digest) iter.Seq[*gallery.Disk] {
	return func(yield func(*gallery.Disk) bool) {
		for row := range v.iterate(disks.name, "content", diskContent(&gallery.Disk{Domain: domain, Root: root}), false) {
			if !yield(row.(*gallery.Disk)) {
				return
			}
		}
	}
}

// RepositoryHolds reports whether a repository has a disk as a replica that is or was complete, or as a kept copy of one.
func (v *View) RepositoryHolds(k gallery.RepositoryKey, id gallery.DiskID) bool {
	replica := func(r *gallery.Replica) bool { return r.Repository() == k && (r.Whole() || r.Remains()) }
	kept := func(t *gallery.Tombstone) bool { return t.Repository == k && !t.Root.IsZero() }
	return slices.ContainsFunc(v.ReplicasOfDisk(id), replica) || slices.ContainsFunc(v.KeptCopiesOfDisk(id), kept)
}

// ReplicaToReadBack returns the replica that is read back to release a disk's kept copies, or nil if none is healthy. It avoids
// repositories whose last scrub failed, and stores that are draining.
func (v *View) ReplicaToReadBack(id gallery.DiskID) *gallery.Replica {
	healthy := slices.DeleteFunc(v.ReplicasOfDisk(id), func(r *gallery.Replica) bool { return v.Standing(r) != Good })
	if len(healthy) == 0 {
		return nil
	}
	rank := func(r *gallery.Replica) int {
		if last := v.Repository(r.Repository()).Checked; last != nil && last.Failed {
			return 2
		}
		if v.Store(r.Store).Draining {
			return 1
		}
		return 0
	}
	return slices.MinFunc(healthy, func(a, b *gallery.Replica) int { return cmp.Compare(rank(a), rank(b)) })
}

// LeaseHistory returns a repository's lease history, which is empty if it has no row.
func (v *View) LeaseHistory(k gallery.RepositoryKey) *gallery.LeaseHistory {
	return cmp.Or(find(v, leaseHistories, repositoryKey(k)), &gallery.LeaseHistory{Repository: k})
}

// DiskUser is a version, soft-deleted version, snapshot, managed disk or image.
type DiskUser struct {
	Name         string // with its kind, unless it is a version
	Subscription gallery.SubscriptionID
}

// DiskUsers returns what uses a disk.
func (v *View) DiskUsers(id gallery.DiskID) (users []DiskUser) {
	for _, version := range v.VersionsOfDisk(id) {
		users = append(users, DiskUser{version.Ref.String(), version.Ref.Subscription})
	}
	for _, d := range list(v, deletedVersions, "disk", key(id)) {
		users = append(users, DiskUser{"soft-deleted " + d.Version.Ref.String(), d.Version.Ref.Subscription})
	}
	for _, s := range v.SnapshotsOfDisk(id) {
		users = append(users, DiskUser{s.Ref.Kind.Noun() + " " + s.Ref.String(), s.Ref.Subscription})
	}
	return users
}

// DiskNames returns the sorted names of what uses some disks.
func (v *View) DiskNames(disks []gallery.DiskID) (names []string) {
	for _, id := range disks {
		for _, user := range v.DiskUsers(id) {
			names = append(names, user.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
