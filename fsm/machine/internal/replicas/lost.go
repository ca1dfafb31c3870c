package replicas

import (
	"loggia/fsm/state"
	"loggia/gallery"
)

// ReviveDisk repairs a disk that has no complete replica, using the replica that an upload of the same content has just
// created. The repaired disk gets a replica in the same repository, where it shares the chunks of the uploaded disk.
// Its other replicas are then replicated from there.
//
// A frame table depends on what the store held during the upload, so the repaired disk switches to the upload's table.
// The leases on its replicas are ended, because the nodes that hold them still use the old table.
func ReviveDisk(tx *state.Tx, id gallery.DiskID, uploaded *gallery.Replica) {
	key := uploaded.Key
	key.Disk = id
	if old := tx.Replica(key); old != nil {
		removeReplica(tx, old) // a tombstone keeps any data that is left until the new replica has been read back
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
