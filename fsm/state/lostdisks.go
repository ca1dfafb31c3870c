package state

import (
	"slices"

	"loggia/gallery"
)

// LostDisks returns the disks of a version that have no complete replica, each of them once.
func (q CustodyQueries) LostDisks(version *gallery.ImageVersion) (disks []*gallery.Disk) {
	for _, d := range version.Disks {
		disk := q.view.Disk(d.Disk)
		if !slices.ContainsFunc(q.view.ReplicasOfDisk(d.Disk), (*gallery.Replica).Whole) && !slices.Contains(disks, disk) {
			disks = append(disks, disk)
		}
	}
	return disks
}
