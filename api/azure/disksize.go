package azure

import (
	"slices"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/gallery"
)

func wholeGiB(bytes int64) int64 { return (bytes + 1<<30 - 1) >> 30 }

// applyDiskSize reads the diskSizeGB of the disk at a LUN. size is that of its content, which is 0 until it is imported.
func applyDiskSize(s *gallery.Snapshot, lun int, size int64, disk schema.Tree, at string) error {
	asked := integer(disk, "diskSizeGB")
	if asked != 0 && asked < wholeGiB(size) {
		return fault.At(fault.InvalidParameter, at+".diskSizeGB",
			"The disk has %d GB and cannot shrink to %d GB. Omit diskSizeGB, or set it to at least %[1]d.", wholeGiB(size), asked)
	}
	s.Pending = slices.DeleteFunc(s.Pending, func(p gallery.PendingDisk) bool { return p.LUN == lun })
	if asked > wholeGiB(size) || s.RepeatsDisk(lun) {
		s.Pending = append(s.Pending, gallery.PendingDisk{LUN: lun, GiB: asked})
		slices.SortFunc(s.Pending, func(a, b gallery.PendingDisk) int { return a.LUN - b.LUN })
	}
	if len(s.Pending) == 0 {
		s.Pending = nil // an empty list would count as a use of cluster version 11
	}
	return nil
}

// diskSizeGB returns the size to show for the disk at a LUN: the requested one while the disk grows.
func diskSizeGB(s *gallery.Snapshot, lun int, size int64) int64 {
	return max(wholeGiB(size), s.PendingGiB(lun))
}
