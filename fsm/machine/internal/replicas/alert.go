package replicas

import (
	"fmt"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// maxAlertedVersions limits the alerts about one replica, since thousands of versions can share its disk.
const maxAlertedVersions = 10

// alertOfFailure logs the first failure of a replication that retries alone cannot fix, and marks row, which the caller
// stores. Outages, repairs and moves between stores are left to the list of problems.
func alertOfFailure(tx *state.Tx, row *gallery.Replica) {
	if row.Alerted || !failedPermanently(*row) || row.Remains() || row.Key.IsMove() || !apply.Knows(tx.View, feature.Alerts) {
		return
	}
	row.Alerted = true
	event := gallery.Event{Operation: gallery.AlertReplicationFailed, Status: gallery.EventFailed, Code: string(row.Reason)}
	logReplicationAlerts(tx, row.Key, event, fmt.Sprintf("failed (%s)", row.Reason))
}

// alertOfRecovery logs that a replication with an alert has completed, and unmarks row, which the caller stores.
func alertOfRecovery(tx *state.Tx, row *gallery.Replica) {
	if row.Alerted {
		row.Alerted = false
		event := gallery.Event{Operation: gallery.AlertReplicationRecovered, Status: gallery.EventSucceeded}
		logReplicationAlerts(tx, row.Key, event, "has recovered")
	}
}

// logReplicationAlerts logs an event for each version that needs a replica. It skips a version that has another marked
// replica in the region, so that only its first failure and its last recovery there are logged.
func logReplicationAlerts(tx *state.Tx, key gallery.ReplicaKey, event gallery.Event, outcome string) {
	isTarget := func(t gallery.TargetRegion) bool { return t.Region == key.Region }
	otherFailure := func(r *gallery.Replica) bool { return r.Alerted && r.Key.Region == key.Region && r.Key != key }
	hasOtherFailure := func(d gallery.VersionDisk) bool { return slices.ContainsFunc(tx.ReplicasOfDisk(d.Disk), otherFailure) }

	logged := 0
	for _, v := range tx.VersionsOfDisk(key.Disk) {
		if !slices.ContainsFunc(v.Publishing.TargetRegions, isTarget) || slices.ContainsFunc(v.Disks, hasOtherFailure) {
			continue
		}
		event.Resource = (&command.VersionRevoke{Ref: v.Ref}).Action(tx).ID
		event.Note = fmt.Sprintf("%s: replication to %s %s", v.Ref, key.Region, outcome)
		apply.AppendAlert(tx, event)
		logged++
		if logged == maxAlertedVersions {
			return
		}
	}
}
