package gallery

import "slices"

// PendingDisk is a disk of a snapshot, managed disk or managed image that must still be replaced: by a larger one that
// ends in a hole, or by a copy because another LUN has the same disk. The replacement shares the stored chunks.
type PendingDisk struct {
	LUN int   `cbor:"1,keyasint"`
	GiB int64 `cbor:"2,keyasint,omitempty"` // the requested size; 0 keeps the size
}

// PendingGiB returns the size that the disk at a LUN is to get, or 0.
func (s *Snapshot) PendingGiB(lun int) int64 {
	for _, p := range s.Pending {
		if p.LUN == lun {
			return p.GiB
		}
	}
	return 0
}

// RepeatsDisk reports whether a lower LUN has the same disk as this one.
func (s *Snapshot) RepeatsDisk(lun int) bool {
	seen := map[DiskID]bool{}
	for _, d := range s.Disks() {
		if d.LUN == lun {
			return seen[d.Disk]
		}
		seen[d.Disk] = true
	}
	return false
}

func (s *Snapshot) isPending(lun int) bool {
	return slices.ContainsFunc(s.Pending, func(p PendingDisk) bool { return p.LUN == lun })
}

func (f *faults) pendingDisks(s *Snapshot) {
	const at = "properties.diskSizeGB"
	for i, p := range s.Pending {
		exists := p.LUN == LUNOS || slices.ContainsFunc(s.DataDisks, func(d VersionDisk) bool { return d.LUN == p.LUN })
		f.unless(exists && (i == 0 || s.Pending[i-1].LUN < p.LUN), at, "LUN %d: LUNs must exist and be ascending", p.LUN)
		f.unless(p.GiB >= 0 && p.GiB <= MaxDiskSize>>30, at, "%d GB is out of range; the limit is %d", p.GiB, MaxDiskSize>>30)
	}
}
