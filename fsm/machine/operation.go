package machine

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// beginOperation prepares the operation that the header requests. It succeeds with this entry, unless the handler keeps
// it open.
func (e *entry) beginOperation() error {
	s := e.Operation
	if s == nil {
		return nil
	}
	if err := s.Validate(); err != nil {
		return err
	}
	if e.View.Operation(s.ID) != nil {
		return fail(gallery.ErrConflict, string(s.ID), "an operation with this id exists already")
	}
	e.started = &gallery.Operation{ID: s.ID, Subscription: s.Subscription, Tenant: s.Tenant, Location: s.Location, Kind: s.Kind, Resource: s.Resource,
		Status: gallery.OperationSucceeded, Started: e.Now(), Ended: e.Now(), Principal: e.Principal, Warning: s.Warning}
	return nil
}

// recordOperation stores the entry's operation. If the state that it waits for is already reached, it ends at once.
func (e *entry) recordOperation() {
	o := e.started
	if o == nil {
		return
	}
	if o.Group != nil && e.Group(*o.Group) == nil {
		o.Succeed(e.Now())
	}
	state.Put(e.Tx, o)
	if o.Version != nil {
		if v := e.Version(*o.Version); v != nil {
			updateVersionOperations(e.Tx, v)
		}
	}
	if o.Snapshot != nil {
		if s := e.Snapshot(*o.Snapshot); s != nil && s.Disk != "" {
			updateDiskOperations(e.Tx, s.Disk)
		}
	}
}

// keepOperationOpen keeps the entry's operation in progress and returns its id, or "" if the entry has no operation.
func (e *entry) keepOperationOpen() gallery.OperationID {
	if e.started == nil {
		return ""
	}
	o := e.started
	o.Status, o.Ended, o.Deadline = gallery.OperationInProgress, zeroTime, e.Now().Add(gallery.OperationLife)
	return o.ID
}

func (e *entry) operationID() gallery.OperationID {
	if e.started == nil {
		return ""
	}
	return e.started.ID
}

func (e *entry) waitForVersion(v *gallery.ImageVersion) gallery.OperationID {
	id := e.keepOperationOpen()
	if id != "" {
		ref := v.Ref
		e.started.Version = &ref
		for _, t := range v.Publishing.TargetRegions {
			e.started.Targets = append(e.started.Targets, t.Region)
		}
	}
	return id
}

func (e *entry) waitForSnapshot(s *gallery.Snapshot) gallery.OperationID {
	id := e.keepOperationOpen()
	if id != "" {
		ref := s.Ref
		e.started.Snapshot, e.started.Targets = &ref, []gallery.RegionName{s.Location}
	}
	return id
}

func (e *entry) waitForGroup(ref gallery.GroupRef) gallery.OperationID {
	id := e.keepOperationOpen()
	if id != "" {
		e.started.Group = &ref
	}
	return id
}

// endOperations calls how on a copy of each open operation and stores the copy.
func endOperations(tx *state.Tx, open []*gallery.Operation, how func(*gallery.Operation)) {
	for _, o := range open {
		row := *o
		how(&row)
		putOperation(tx, &row)
	}
}

func succeedOperations(tx *state.Tx, open []*gallery.Operation) {
	endOperations(tx, open, func(o *gallery.Operation) { o.Succeed(tx.Now()) })
}

// failOperationsOfDeleted fails the open operations of a resource that was deleted.
func failOperationsOfDeleted(tx *state.Tx, open []*gallery.Operation) {
	endOperations(tx, open, func(o *gallery.Operation) {
		o.Fail(tx.Now(), gallery.CodeResourceDeleted, "the resource was deleted before the operation was done")
	})
}

// succeedGroupOperations completes the operations that waited for a resource group's deletion.
func succeedGroupOperations(tx *state.Tx, ref gallery.GroupRef) {
	succeedOperations(tx, tx.OperationsOfGroup(ref))
}

// updateDiskOperations updates everything that waits for the replicas of a disk: the open operations of its versions,
// and snapshots that are being created. It must run after every change of a replica.
func updateDiskOperations(tx *state.Tx, disk gallery.DiskID) {
	for _, v := range tx.VersionsAwaited(disk) {
		updateVersionOperations(tx, v)
	}
	for _, s := range tx.SnapshotsOfDisk(disk) {
		settleSnapshot(tx, s)
	}
}

// updateVersionOperations ends the open operations of a version once its replication has completed, or its import or
// replication has failed permanently.
func updateVersionOperations(tx *state.Tx, v *gallery.ImageVersion) {
	open := tx.OperationsOfVersion(v.Ref)
	if len(open) == 0 {
		return
	}
	if v.ImportFailed() {
		endOperations(tx, open, func(o *gallery.Operation) { failImport(tx.Now(), o, v) })
		return
	}
	if v.Importing() {
		return
	}
	regions := tx.VersionStatus(v)
	switch {
	case gallery.Aggregate(regions) == gallery.AggregatedCompleted:
		succeedOperations(tx, open)
	case regionsFailedPermanently(regions):
		message, details := describeIncomplete(regions)
		endOperations(tx, open, func(o *gallery.Operation) { o.Fail(tx.Now(), gallery.CodeReplicationJobs, message, details...) })
	}
}

func failImport(now time.Time, o *gallery.Operation, v *gallery.ImageVersion) {
	for i := range v.Imports {
		if m := &v.Imports[i]; m.Failed() {
			o.Fail(now, gallery.CodeImportFailed, importText(&m.Import),
				gallery.OperationDetail{Code: string(m.Reason), Message: m.Message, Target: v.Ref.DiskField(m.LUN)})
			return
		}
	}
}

func importText(i *gallery.Import) string {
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

func expireOperations(e *entry, _ *command.ExpireOperations) (*command.Expired, error) {
	out := &command.Expired{}
	due := e.OperationsDue(e.Now(), command.MaxExpired+1)
	old := e.OperationsEnded(e.Now().Add(-gallery.OperationHistory), command.MaxExpired+1-min(len(due), command.MaxExpired))
	out.More = len(due)+len(old) > command.MaxExpired
	for _, o := range due[:min(len(due), command.MaxExpired)] {
		row := *o
		timeOutOperation(e.Tx, &row)
		putOperation(e.Tx, &row)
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
	} else if !knows(tx.View, feature.UnhashedText) {
		message = state.LegacyDataTimeoutMessage
	}
	o.Fail(tx.Now(), gallery.CodeTimedOut, message)
}
