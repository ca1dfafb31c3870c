package replicas

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// MissingDisks returns the disks that have no complete replica in the resource's region.
func MissingDisks(view *state.View, s *gallery.Snapshot) []gallery.VersionDisk {
	return slices.DeleteFunc(s.Disks(), func(d gallery.VersionDisk) bool { return completeIn(view, d.Disk, s.Location) })
}

// UpdateDiskOperations updates everything that waits for the replicas of a disk: the open operations of its versions,
// and snapshots that are being created. It must run after every change of a replica.
func UpdateDiskOperations(tx *state.Tx, disk gallery.DiskID) {
	for _, v := range tx.VersionsAwaited(disk) {
		UpdateVersionOperations(tx, v)
	}
	for _, s := range tx.SnapshotsOfDisk(disk) {
		updateSnapshotState(tx, s)
	}
}

// UpdateVersionOperations ends the open operations of a version once its replication has completed, or its import or
// replication has failed permanently.
func UpdateVersionOperations(tx *state.Tx, v *gallery.ImageVersion) {
	open := tx.OperationsOfVersion(v.Ref)
	if len(open) == 0 {
		return
	}
	if v.ImportFailed() {
		apply.EndOperations(tx, open, func(o *gallery.Operation) { failImport(tx.Now(), o, v) })
		return
	}
	if v.Importing() {
		return
	}
	regions := tx.VersionStatus(v)
	switch {
	case gallery.Aggregate(regions) == gallery.AggregatedCompleted:
		apply.SucceedOperations(tx, open)
	case regionsFailedPermanently(regions):
		message, details := describeIncomplete(regions)
		apply.EndOperations(tx, open, func(o *gallery.Operation) { o.Fail(tx.Now(), gallery.CodeReplicationJobs, message, details...) })
	}
}

func failImport(now time.Time, o *gallery.Operation, v *gallery.ImageVersion) {
	for i := range v.Imports {
		if m := &v.Imports[i]; m.Failed() {
			o.Fail(now, gallery.CodeImportFailed, ImportText(&m.Import),
				gallery.OperationDetail{Code: string(m.Reason), Message: m.Message, Target: v.Ref.DiskField(m.LUN)})
			return
		}
	}
}

func ImportText(i *gallery.Import) string {
	text := "the source could not be imported: " + string(i.Reason)
	if i.Message != "" {
		text += ": " + i.Message
	}
	return text
}

// regionsFailedPermanently reports whether some region is incomplete, and every incomplete region has a failure that
// retries cannot fix.
func regionsFailedPermanently(regions []gallery.RegionStatus) bool {
	failed := 0
	for _, r := range regions {
		switch {
		case r.State == gallery.ReplicaCompleted:
		case r.State == gallery.ReplicaFailed && slices.ContainsFunc(r.Replicas, failedPermanently):
			failed++
		default:
			return false
		}
	}
	return failed > 0
}

func failedPermanently(r gallery.Replica) bool {
	return r.State == gallery.ReplicaFailed && !r.Reason.Curable()
}

// describeIncomplete returns a message that names the incomplete regions, and one detail for each.
func describeIncomplete(regions []gallery.RegionStatus) (string, []gallery.OperationDetail) {
	var names []string
	var details []gallery.OperationDetail
	for _, r := range regions {
		if r.State == gallery.ReplicaCompleted {
			continue
		}
		names = append(names, string(r.Region))
		details = append(details, regionDetail(r))
	}
	return "replication has not completed in " + strings.Join(names, ", "), details
}

func regionDetail(r gallery.RegionStatus) gallery.OperationDetail {
	d := gallery.OperationDetail{Code: string(r.State), Target: string(r.Region), Message: fmt.Sprintf("%d %% copied", r.Progress)}
	if i := slices.IndexFunc(r.Replicas, func(x gallery.Replica) bool { return x.Paused != nil }); i >= 0 {
		p := r.Replicas[i].Paused
		d.Code, d.Message = "Paused", d.Message+", paused since "+p.Since.Format("2006-01-02T15:04:05Z")+" by "+p.By
		return d
	}
	worst := slices.IndexFunc(r.Replicas, failedPermanently)
	if worst < 0 {
		worst = slices.IndexFunc(r.Replicas, func(x gallery.Replica) bool { return x.Reason != "" })
	}
	if worst < 0 {
		return d
	}
	x := r.Replicas[worst]
	d.Code, d.Message = string(x.Reason), string(x.Reason)
	if x.LastError != "" {
		d.Message += ": " + x.LastError
	}
	return d
}

func expireOperations(e *apply.Entry, _ *command.ExpireOperations) (*command.Expired, error) {
	out := &command.Expired{}
	due := e.OperationsDue(e.Now(), command.MaxExpired+1)
	old := e.OperationsEnded(e.Now().Add(-gallery.OperationHistory), command.MaxExpired+1-min(len(due), command.MaxExpired))
	out.More = len(due)+len(old) > command.MaxExpired
	for _, o := range due[:min(len(due), command.MaxExpired)] {
		row := *o
		timeOutOperation(e.Tx, &row)
		apply.PutOperation(e.Tx, &row)
		out.Count++
	}
	for _, o := range old[:min(len(old), command.MaxExpired-out.Count)] {
		state.Delete(e.Tx, o)
		out.Count++
	}
	return out, nil
}

// timeOutOperation fails an operation whose deadline has passed, with a message that says what it was waiting for.
func timeOutOperation(tx *state.Tx, o *gallery.Operation) {
	if o.Version != nil {
		if v := tx.Version(*o.Version); v != nil && len(v.Imports) == 0 {
			message, details := describeIncomplete(tx.VersionStatus(v))
			o.Fail(tx.Now(), gallery.CodeReplicationJobs, message, details...)
			return
		}
	}
	message := state.DataTimeoutMessage
	if o.Group != nil {
		message = fmt.Sprintf("after %s the resource group is not empty", gallery.OperationLife)
	} else if !apply.Knows(tx.View, feature.UnhashedText) {
		message = state.LegacyDataTimeoutMessage
	}
	o.Fail(tx.Now(), gallery.CodeTimedOut, message)
}

// completeIn reports whether a region has a complete replica of a disk.
func completeIn(view *state.View, disk gallery.DiskID, at gallery.RegionName) bool {
	return slices.ContainsFunc(view.ReplicasOfDisk(disk), func(r *gallery.Replica) bool { return r.Key.Region == at && r.Whole() })
}

// updateSnapshotState marks a snapshot as succeeded once its replicas are complete, or as failed if one has failed
// permanently. A snapshot that has succeeded keeps that state, and a later loss shows only in the replica's state.
func updateSnapshotState(tx *state.Tx, s *gallery.Snapshot) {
	if s.State == gallery.SnapshotSucceeded || s.Disk == "" {
		return
	}

	row := *s
	missing := MissingDisks(tx.View, s)
	if len(missing) == 0 && len(s.Pending) > 0 { // the import of a pending disk can run now
		if s.State == gallery.SnapshotFailed && !s.Import.Failed() {
			row.State = gallery.SnapshotCreating
			state.Put(tx, &row)
		}
		return
	}

	if len(missing) == 0 {
		row.State = gallery.SnapshotSucceeded
		state.Put(tx, &row)
		apply.SucceedOperations(tx, tx.OperationsOfSnapshot(row.Ref))
		return
	}

	r := tx.Replica(gallery.ReplicaKey{Disk: missing[0].Disk, Region: s.Location, Slot: gallery.FirstSlot(gallery.ClassStandard)})
	if r == nil || !failedPermanently(*r) {
		return
	}

	if s.State != gallery.SnapshotFailed {
		row.State = gallery.SnapshotFailed
		state.Put(tx, &row)
	}
	message, details := describeIncomplete([]gallery.RegionStatus{{Region: s.Location, State: r.State, Replicas: []gallery.Replica{*r}}})
	apply.EndOperations(tx, tx.OperationsOfSnapshot(row.Ref), func(o *gallery.Operation) {
		o.Fail(tx.Now(), gallery.CodeReplicationJobs, message, details...)
	})
}
