package admission

import (
	"fmt"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

// refuseLocked is the admission rule of management locks.
func refuseLocked(view *state.View, c command.UserCommand) error {
	if _, exempt := c.(command.LockExempt); exempt {
		return nil
	}
	action := c.Action(view)
	return checkLocks(view, action.ID, action.Verb == command.VerbDelete || c.Kind() == command.KindVersionPurge)
}

func checkLocks(view *state.View, id string, deleting bool) error {
	locks := view.BlockingLocks(id, deleting)
	if len(locks) == 0 {
		return nil
	}
	return apply.Fail(gallery.ErrLocked, "", "the operation is blocked by %s; remove the lock and try again",
		apply.DescribeList(locks, "lock", func(l *gallery.Lock) string {
			return fmt.Sprintf("%q (%s) on %s", l.Name, l.Level, gallery.DescribeScope(l.Scope))
		}))
}

func lockPut(e *apply.Entry, c *command.LockPut) (*gallery.Lock, error) {
	row := c.Lock
	row.Scope = lockableScope(e.View, row.Scope)
	if !strings.EqualFold(row.Scope, c.Lock.Scope) || row.Scope == "" {
		return nil, &gallery.Error{
			Kind:     gallery.ErrNotFound,
			Resource: c.Lock.Scope,
			Field:    "scope",
			Message:  "a lock needs an existing subscription, resource group, gallery, definition, version or snapshot",
		}
	}
	row.ETag = 0
	row.Created = e.Now()
	row.CreatedBy = e.Principal
	if old := e.Lock(row.Scope, row.Name); old != nil {
		row.Name = old.Name
		row.ETag = old.ETag
		row.Created = old.Created
		row.CreatedBy = old.CreatedBy
	} else if len(e.LocksAt(row.Scope)) >= gallery.MaxLocksPerScope {
		return nil, apply.Fail(gallery.ErrQuota, row.Scope, "a scope has at most %d locks", gallery.MaxLocksPerScope)
	}
	if err := apply.CheckPrecondition(c.If, row.Name, row.ETag); err != nil {
		return nil, err
	}
	row.ETag = e.Index()
	state.Put(e.Tx, &row)
	return &row, nil
}

// lockableScope looks up a resource by the names in a scope and returns its id, or "". The caller compares that with the
// scope, which checks the fixed segments and the resource group.
func lockableScope(view *state.View, scope string) string {
	switch n := parseScope(scope); {
	case n.depth == 2 && view.Subscription(n.group.Subscription) != nil:
		return n.group.Subscription.Scope()
	case n.depth == 4 && view.Group(n.group) != nil:
		return view.Group(n.group).Ref.Scope()
	case n.depth == 8 && n.collection == "snapshots" && view.Snapshot(n.snapshot) != nil:
		return view.Snapshot(n.snapshot).Scope()
	case n.depth == 8 && view.Gallery(n.version.GalleryRef) != nil:
		return view.Gallery(n.version.GalleryRef).Scope()
	case n.depth == 10 && view.Image(n.version.ImageRef) != nil:
		return view.Image(n.version.ImageRef).Scope()
	case n.depth == 12 && view.Version(n.version) != nil: // a malformed number fails the caller's comparison
		return view.Version(n.version).Scope()
	}
	return ""
}

func lockDelete(e *apply.Entry, c *command.LockDelete) (*apply.None, error) {
	row := e.Lock(c.Scope, c.Name)
	if row == nil {
		return nil, apply.NotFound("lock", c.Name)
	}
	if err := apply.CheckPrecondition(c.If, c.Name, row.ETag); err != nil {
		return nil, err
	}
	state.Delete(e.Tx, row)
	return nil, nil
}
