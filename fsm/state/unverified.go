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
func (q CustodyQueries) UnverifiedReplica(id gallery.DiskID) *gallery.Replica {
	if disk := q.view.Disk(id); disk == nil || !disk.Unverified {
		return nil
	}
	planned := func(row *gallery.ImageVersion) bool { return len(row.Imports) == 0 }
	witness := q.Witness(id)
	if witness == nil || !slices.ContainsFunc(q.view.VersionsOfDisk(id), planned) {
		return nil
	}
	elsewhere := func(r *gallery.Replica) bool {
		return r.Store != witness.Store && q.view.Readable(r) && PauseOf(q.view, r) == nil
	}
	if slices.ContainsFunc(q.view.ReplicasOfDisk(id), elsewhere) {
		return nil
	}
	return witness
}

// UnverifiedReplicas returns the UnverifiedReplica of each disk that has one.
func (q CustodyQueries) UnverifiedReplicas() (out []*gallery.Replica) {
	for _, d := range list(q.view, disks, "unverified", nil) {
		if r := q.UnverifiedReplica(d.ID); r != nil {
			out = append(out, r)
		}
	}
	return out
}
