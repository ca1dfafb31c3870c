package state

import (
	"slices"

	"loggia/gallery"
)

// DamagedDisks returns the disks of a version that have a damaged replica.
func (v *View) DamagedDisks(version *gallery.ImageVersion) (disks []*gallery.Disk) {
	for _, d := range version.Disks {
		if slices.ContainsFunc(v.ReplicasOfDisk(d.Disk), (*gallery.Replica).Damaged) {
			disks = append(disks, v.Disk(d.Disk))
		}
	}
	return disks
}
