package apply

import (
	"fmt"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// NewEvent describes a user command, using the state before the command runs. Events are part of the state hash, so
// changing any of this text needs a new cluster version.
func (e *Entry) NewEvent(c command.UserCommand) *gallery.Event {
	if !e.Knows(feature.ActivityLog) {
		return nil
	}

	action := c.Action(e.Tx)
	event := &gallery.Event{
		Time:      e.Now(),
		Category:  gallery.CategoryAdministrative,
		Operation: action.Name(),
		Resource:  action.ID,
		Status:    gallery.EventSucceeded,
		Caller:    e.Principal,
	}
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
		detail = e.describeAssignment(&c.Assignment)
	case *command.AssignmentDelete:
		detail = e.describeAssignment(e.Assignment(c.Scope, c.ID))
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
		if sub, ok := SubscriptionOf(role.AssignableScopes[0]); ok {
			return sub.Scope()
		}
	}
	return ""
}

// Described reports whether the proposer has put the command's details into the note of its origin, with names.
func (e *Entry) Described() bool { return e.Origin != nil && e.Knows(feature.DescribedEvents) }

func (e *Entry) describeAssignment(a *gallery.RoleAssignment) string {
	if a == nil || e.Described() {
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

// RecordEvent logs the outcome of a user command. It skips failures without an Origin, which are the cluster's own
// retries.
func (e *Entry) RecordEvent(failure *gallery.Error) {
	if e.Event == nil || failure != nil && e.Origin == nil {
		return
	}
	if failure != nil {
		e.Event.Status, e.Event.Code = gallery.EventFailed, string(failure.Kind)
	} else if operation := e.View.Operation(e.OperationID()); operation != nil {
		e.Event.Status = gallery.EventAccepted
		row := *operation
		row.Event = e.Event
		PutOperation(e.Tx, &row)
		if !row.Open() {
			return
		}
	}
	AppendEvent(e.Tx, *e.Event)
}

// AppendEvent links events to the hash chain.
func AppendEvent(tx *state.Tx, events ...gallery.Event) {
	if len(events) == 0 {
		return
	}
	head := tx.ActivityHead()
	for _, event := range events {
		event.Truncate()
		event.Sequence = head.Sequence + 1
		event.Previous = head.Hash
		event.Count = max(event.Count, 1)
		event.Hash = event.ComputeHash()
		state.Put(tx, &event)
		head = gallery.ActivityHead{Sequence: event.Sequence, Hash: event.Hash}
	}
	state.Put(tx, &head)
}

// AddNote adds a detail to the command's event in the activity log.
func (e *Entry) AddNote(text string) {
	if e.Event != nil {
		e.Event.Note = strings.TrimPrefix(e.Event.Note+"; "+text, "; ")
	}
}
