package state

import (
	"slices"

	"loggia/gallery"
)

// LostDisks returns the disks of a version that have no complete replica, each of them once.
func (v *View) LostDisks(version *gallery.ImageVersion) (disks []*gallery.Disk) {
	for _, d := range version.Disks {
		disk := v.Disk(d.Disk)
		if !slices.ContainsFunc(v.ReplicasOfDisk(d.Disk), (*gallery.Replica).Whole) && !slices.Contains(disks, disk) {
			disks = append(disks, disk)
		}
	}
	return disks
}
