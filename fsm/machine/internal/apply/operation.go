package apply

import (
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

// BeginOperation prepares the operation that the header requests. It succeeds with this entry, unless the handler keeps
// it open.
func (e *Entry) BeginOperation() error {
	s := e.Operation
	if s == nil {
		return nil
	}
	if err := s.Validate(); err != nil {
		return err
	}
	if e.View.Operation(s.ID) != nil {
		return Fail(gallery.ErrConflict, string(s.ID), "an operation with this id exists already")
	}
	e.Started = &gallery.Operation{
		ID:           s.ID,
		Subscription: s.Subscription,
		Tenant:       s.Tenant,
		Location:     s.Location,
		Kind:         s.Kind,
		Resource:     s.Resource,
		Status:       gallery.OperationSucceeded,
		Started:      e.Now(),
		Ended:        e.Now(),
		Principal:    e.Principal,
		Warning:      s.Warning,
	}
	return nil
}

// keepOperationOpen keeps the entry's operation in progress and returns its id, or "" if the entry has no operation.
func (e *Entry) keepOperationOpen() gallery.OperationID {
	if e.Started == nil {
		return ""
	}
	o := e.Started
	o.Status = gallery.OperationInProgress
	o.Ended = time.Time{}
	o.Deadline = e.Now().Add(gallery.OperationLife)
	return o.ID
}

func (e *Entry) OperationID() gallery.OperationID {
	if e.Started == nil {
		return ""
	}
	return e.Started.ID
}

func (e *Entry) WaitForVersion(v *gallery.ImageVersion) gallery.OperationID {
	id := e.keepOperationOpen()
	if id != "" {
		ref := v.Ref
		e.Started.Version = &ref
		for _, t := range v.Publishing.TargetRegions {
			e.Started.Targets = append(e.Started.Targets, t.Region)
		}
	}
	return id
}

func (e *Entry) WaitForSnapshot(s *gallery.Snapshot) gallery.OperationID {
	id := e.keepOperationOpen()
	if id != "" {
		ref := s.Ref
		e.Started.Snapshot = &ref
		e.Started.Targets = []gallery.RegionName{s.Location}
	}
	return id
}

func (e *Entry) WaitForGroup(ref gallery.GroupRef) gallery.OperationID {
	id := e.keepOperationOpen()
	if id != "" {
		e.Started.Group = &ref
	}
	return id
}

// EndOperations calls how on a copy of each open operation and stores the copy.
func EndOperations(tx *state.Tx, open []*gallery.Operation, how func(*gallery.Operation)) {
	for _, o := range open {
		row := *o
		how(&row)
		PutOperation(tx, &row)
	}
}

func SucceedOperations(tx *state.Tx, open []*gallery.Operation) {
	EndOperations(tx, open, func(o *gallery.Operation) { o.Succeed(tx.Now()) })
}

// FailOperationsOfDeleted fails the open operations of a resource that was deleted.
func FailOperationsOfDeleted(tx *state.Tx, open []*gallery.Operation) {
	EndOperations(tx, open, func(o *gallery.Operation) {
		o.Fail(tx.Now(), gallery.CodeResourceDeleted, "the resource was deleted before the operation was done")
	})
}

// PutOperation writes an operation, and logs its outcome if it has just ended.
func PutOperation(tx *state.Tx, row *gallery.Operation) {
	if row.Event != nil && !row.Open() {
		event := *row.Event
		event.Time = tx.Now()
		event.Status = string(row.Status)
		event.Code = row.Code
		AppendEvent(tx, event)
		row.Event = nil
	}
	state.Put(tx, row)
}
