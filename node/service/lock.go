package service

import (
	"context"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
)

// Locks lists the locks that apply to a scope, and optionally those below it.
func (s *Resources) Locks(_ context.Context, scope string, below bool) ([]gallery.Lock, error) {
	return values(s.o.State.View().Locks(scope, below)), nil
}

// ManagementLock returns one lock.
func (s *Resources) ManagementLock(_ context.Context, scope, name string) (gallery.Lock, error) {
	return found(s.o.State.View().Lock(scope, name), "get lock", name)
}

// PutLock creates or replaces a lock.
func (s *Resources) PutLock(ctx context.Context, l gallery.Lock, w resource.Write) (gallery.Lock, error) {
	return commit[gallery.Lock](ctx, s.core, w, &command.LockPut{Lock: l, If: precondition(w)})
}

// RepeatLockDeletion fails with ErrNotFound unless an earlier run of the caller's request has deleted a lock.
func (s *Resources) RepeatLockDeletion(ctx context.Context) error {
	if !s.repeated(ctx, command.KindLockDelete) {
		return gallery.ErrNotFound
	}
	return nil
}

// DeleteLock deletes a lock.
func (s *Resources) DeleteLock(ctx context.Context, l gallery.Lock, w resource.Write) error {
	_, err := s.submit(ctx, w, &command.LockDelete{Scope: l.Scope, Name: l.Name, If: precondition(w)})
	return err
}
