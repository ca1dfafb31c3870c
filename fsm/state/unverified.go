package state

import (
	"slices"

	"loggia/gallery"
)

func unverifiedDisk(d *gallery.Disk) []byte {
	if !d.Unverified {
		return nil
	}
	return key(d.ID)
}

// UnverifiedReplica returns the replica that is read back because a version depends on it alone, although nobody has
// read the data that its upload reused. It returns nil if there is none. A replica in another store makes the read-back
// unnecessary, unless it is paused or its store is unavailable.
func (v *View) UnverifiedReplica(id gallery.DiskID) *gallery.Replica {
	if disk := v.Disk(id); disk == nil || !disk.Unverified {
		return nil
	}
	planned := func(row *gallery.ImageVersion) bool { return len(row.Imports) == 0 }
	witness := v.ReplicaToReadBack(id)
	if witness == nil || !slices.ContainsFunc(v.VersionsOfDisk(id), planned) {
		return nil
	}
	elsewhere := func(r *gallery.Replica) bool {
		return r.Store != witness.Store && v.Readable(r) && v.PauseOf(r) == nil
	}
	if slices.ContainsFunc(v.ReplicasOfDisk(id), elsewhere) {
		return nil
	}
	return witness
}

// UnverifiedReplicas returns the UnverifiedReplica of each disk that has one.
func (v *View) UnverifiedReplicas() (out []*gallery.Replica) {
	for _, d := range list(v, disks, "unverified", nil) {
		if r := v.UnverifiedReplica(d.ID); r != nil {
			out = append(out, r)
		}
	}
	return out
}
