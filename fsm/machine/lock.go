package machine

import (
	"fmt"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// refuseLocked is the admission rule of management locks.
func refuseLocked(e *entry, c command.Command) error {
	if _, exempt := c.(command.LockExempt); exempt {
		return nil
	}
	return e.checkLocks(e.action.ID, e.action.Verb == command.VerbDelete || c.Kind() == command.KindVersionPurge)
}

func (e *entry) checkLocks(id string, deleting bool) error {
	locks := e.BlockingLocks(id, deleting)
	if len(locks) == 0 {
		return nil
	}
	return fail(gallery.ErrLocked, "", "the operation is blocked by %s; remove the lock and try again",
		some(locks, "lock", func(l *gallery.Lock) string { return fmt.Sprintf("%q (%s) on %s", l.Name, l.Level, l.Scope) }))
}

func lockPut(e *entry, c *command.LockPut) (*gallery.Lock, error) {
	row := c.Lock
	if row.Scope = e.lockableScope(row.Scope); !strings.EqualFold(row.Scope, c.Lock.Scope) || row.Scope == "" {
		return nil, &gallery.Error{Kind: gallery.ErrNotFound, Resource: c.Lock.Scope, Field: "scope",
			Message: "a lock needs an existing subscription, resource group, gallery, definition, version or snapshot"}
	}
	row.ETag, row.Created, row.CreatedBy = 0, e.Now(), e.Principal
	if old := e.Lock(row.Scope, row.Name); old != nil {
		row.Name, row.ETag, row.Created, row.CreatedBy = old.Name, old.ETag, old.Created, old.CreatedBy
	} else if len(e.LocksAt(row.Scope)) >= gallery.MaxLocksPerScope {
		return nil, fail(gallery.ErrQuota, row.Scope, "a scope has at most %d locks", gallery.MaxLocksPerScope)
	}
	if err := check(c.If, row.Name, row.ETag); err != nil {
		return nil, err
	}
	row.ETag = e.Index()
	state.Put(e.Tx, &row)
	return &row, nil
}

// lockableScope looks up a resource by the names in a scope and returns its id, or "". The caller compares that with the
// scope, which checks the fixed segments and the resource group.
func (e *entry) lockableScope(scope string) string {
	switch n := parseScope(scope); {
	case n.depth == 2 && e.Subscription(n.group.Subscription) != nil:
		return n.group.Subscription.Scope()
	case n.depth == 4 && e.Group(n.group) != nil:
		return e.Group(n.group).Ref.Scope()
	case n.depth == 8 && n.collection == "snapshots" && e.Snapshot(n.snapshot) != nil:
		return e.Snapshot(n.snapshot).Scope()
	case n.depth == 8 && e.Gallery(n.version.GalleryRef) != nil:
		return e.Gallery(n.version.GalleryRef).Scope()
	case n.depth == 10 && e.Image(n.version.ImageRef) != nil:
		return e.Image(n.version.ImageRef).Scope()
	case n.depth == 12 && e.Version(n.version) != nil: // a malformed number fails the caller's comparison
		return e.Version(n.version).Scope()
	}
	return ""
}

func lockDelete(e *entry, c *command.LockDelete) (*none, error) {
	row := e.Lock(c.Scope, c.Name)
	if row == nil {
		return nil, notFound("lock", c.Name)
	}
	if err := check(c.If, c.Name, row.ETag); err != nil {
		return nil, err
	}
	state.Delete(e.Tx, row)
	return nil, nil
}
