package replicas

import (
	"loggia/fsm/state"
	"loggia/gallery"
)

// ReviveDisk gives a disk that is complete nowhere the data of another replica, which an upload of the same content has
// just created. Both disks then have a replica in that repository, and share its chunks. The disk's other replicas are
// replicated from there.
//
// A frame table depends on what the store held during the upload, so the disk takes over the upload's table. The leases
// of its replicas end, because their holders work on the old table.
func ReviveDisk(tx *state.Tx, id gallery.DiskID, uploaded *gallery.Replica) {
	key := uploaded.Key
	key.Disk = id
	if old := tx.Replica(key); old != nil {
		removeReplica(tx, old) // its tombstone keeps any remains until the new replica has been read back
	}
	for _, r := range tx.ReplicasOfDisk(id) {
		row := *r
		if row.Claim != nil {
			row.State = gallery.ReplicaUnknown
			row.Tried = endedEpochs(r)
			row.Claim = nil
			state.Put(tx, &row)
		}
	}

	disk := *tx.Disk(id)
	disk.Table = uploaded.Table
	state.Put(tx, &disk)

	row := *uploaded
	row.Key = key
	state.Put(tx, &row)
	PlanDisk(tx, id)
}
