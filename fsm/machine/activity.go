package machine

import (
	"fmt"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// Archive stores the events that leave the state.
type Archive interface {
	// Store makes a segment durable. A replay of the log stores the same segment again. An error stops the machine.
	Store(events []*gallery.Event) error
}

// NewWithArchive returns an empty machine that passes each full segment of the activity log to the archive.
// The archive has no influence on the state.
func NewWithArchive(a Archive) *Machine {
	return &Machine{hashes: new(hashes), state: state.New(), archive: a}
}

// newEvent describes a user command, using the state before the command runs. Events are part of the state hash, so
// changing any of this text needs a new cluster version.
func (e *entry) newEvent(c command.UserCommand) *gallery.Event {
	if !e.knows(feature.ActivityLog) {
		return nil
	}
	action := c.Action(e.Tx)
	event := &gallery.Event{Time: e.Now(), Category: gallery.CategoryAdministrative, Operation: action.Name(),
		Resource: action.ID, Status: gallery.EventSucceeded, Caller: e.Principal}
	if e.Origin != nil {
		event.Origin = *e.Origin
	}
	var detail string
	switch c := c.(type) {
	case *command.RolePut:
		event.Resource = subscriptionOfRole(&c.Role) + action.ID
	case *command.RoleDelete:
		event.Resource = subscriptionOfRole(e.Role(c.ID)) + action.ID
	case *command.AssignmentPut:
		detail = describeAssignment(&c.Assignment)
	case *command.AssignmentDelete:
		detail = describeAssignment(e.Assignment(c.Scope, c.ID))
	case *command.GalleryShare:
		detail = describeSharing(&c.Update)
	case *command.LockPut:
		detail = string(c.Lock.Level)
	case *command.VersionPut:
		if c.Restore {
			detail = "restore"
		}
	}
	event.Note = strings.Trim(detail+"; "+event.Note, "; ")
	return event
}

// subscriptionOfRole returns the subscription in whose log the changes of a custom role appear, or "".
func subscriptionOfRole(role *gallery.RoleDefinition) string {
	if role != nil && len(role.AssignableScopes) > 0 {
		if sub, ok := subscriptionOf(role.AssignableScopes[0]); ok {
			return sub.Scope()
		}
	}
	return ""
}

func describeAssignment(a *gallery.RoleAssignment) string {
	if a == nil {
		return ""
	}
	return fmt.Sprintf("role %s, principal %s", a.Role, a.Principal)
}

func describeSharing(u *gallery.SharingUpdate) string {
	text := string(u.Operation)
	if len(u.Tenants) > 0 { // tenants come first, since a long note is truncated
		text += fmt.Sprintf(", tenants %s", u.Tenants)
	}
	if len(u.Subscriptions) > 0 {
		text += fmt.Sprintf(", subscriptions %s", u.Subscriptions)
	}
	return text
}

// recordEvent logs the outcome of a user command. It skips failures without an Origin, which are the cluster's own
// retries.
func (e *entry) recordEvent(failure *gallery.Error) {
	if e.event == nil || failure != nil && e.Origin == nil {
		return
	}
	if failure != nil {
		e.event.Status, e.event.Code = gallery.EventFailed, string(failure.Kind)
	} else if operation := e.View.Operation(e.operationID()); operation != nil {
		e.event.Status = gallery.EventAccepted
		row := *operation
		row.Event = e.event
		putOperation(e.Tx, &row)
		if !row.Open() {
			return
		}
	}
	appendEvent(e.Tx, *e.event)
}

// putOperation writes an operation, and logs its outcome if it has just ended.
func putOperation(tx *state.Tx, row *gallery.Operation) {
	if row.Event != nil && !row.Open() {
		event := *row.Event
		event.Time, event.Status, event.Code = tx.Now(), string(row.Status), row.Code
		appendEvent(tx, event)
		row.Event = nil
	}
	state.Put(tx, row)
}

// appendEvent links an event to the hash chain.
func appendEvent(tx *state.Tx, event gallery.Event) {
	head := tx.ActivityHead()
	event.Truncate()
	event.Sequence, event.Previous, event.Count = head.Sequence+1, head.Hash, max(event.Count, 1)
	event.Hash = event.ComputeHash()
	state.Put(tx, &event)
	state.Put(tx, &gallery.ActivityHead{Sequence: event.Sequence, Hash: event.Hash})
}

// sealSegments moves full segments out of the state. lastEvent is the newest sequence number before this entry. Each
// segment is durable before the entry commits, so no snapshot can refer to one that this node has not stored.
func sealSegments(tx *state.Tx, archive Archive, lastEvent uint64) error {
	if tx.ActivityHead().Sequence/gallery.EventsPerSegment == lastEvent/gallery.EventsPerSegment {
		return nil
	}
	var run []*gallery.Event
	for _, event := range tx.RecentEvents() {
		if run = append(run, event); event.Sequence%gallery.EventsPerSegment != 0 {
			continue
		}
		if archive != nil {
			if err := archive.Store(run); err != nil {
				return fmt.Errorf("write the activity log: %w", err)
			}
		}
		state.Put(tx, gallery.SegmentOf(run))
		for _, sealed := range run {
			state.Delete(tx, sealed)
		}
		run = nil
	}
	return nil
}

func activityReport(e *entry, c *command.ActivityReport) (*none, error) {
	for _, event := range c.Events {
		if event.Time = event.Time.UTC(); event.Time.After(e.Now()) { // a fast clock must not extend retention
			event.Time = e.Now()
		}
		appendEvent(e.Tx, event)
	}
	return nil, nil
}

func expireActivity(e *entry, _ *command.ExpireActivity) (*command.Expired, error) {
	if expiryHeld(e.View) {
		return &command.Expired{}, nil
	}
	segments, events := e.ExpiredActivity(e.Now())
	for _, s := range segments {
		state.Delete(e.Tx, s)
	}
	for _, event := range events {
		state.Delete(e.Tx, event)
	}
	return &command.Expired{Count: len(segments) + len(events)}, nil
}
