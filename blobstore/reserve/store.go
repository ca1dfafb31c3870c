package reserve

import (
	"context"
	"fmt"
	"time"

	"loggia/blobstore"
	"loggia/internal/failure"
	"loggia/internal/printable"
)

type floorAccessKey struct{}

// WithFloorAccess returns a context whose writes are attempted even if the store counts as full. Garbage
// collection needs it, because it must write its deletion list and index before it can free anything.
func WithFloorAccess(ctx context.Context) context.Context {
	return context.WithValue(ctx, floorAccessKey{}, true)
}

// Unwrap returns the store below.
func (s *Store) Unwrap() blobstore.Store { return s.Store }

// Put implements blobstore.Store. It fails with ErrFull before the floor is reached.
func (s *Store) Put(ctx context.Context, key string, data []byte) error {
	return s.grow(ctx, "put", key, int64(len(data)), func() error { return s.Store.Put(ctx, key, data) })
}

// Copy implements blobstore.Copier, counting the copy's size.
func (s *Store) Copy(ctx context.Context, from, to string) error {
	if !blobstore.CanCopy(s.Store) {
		return blobstore.Copy(ctx, s.Store, from, to) // returns the ErrUnsupported error
	}
	if err := blobstore.CheckKey(to); err != nil {
		return fmt.Errorf("copy: %w", err)
	}
	info, err := s.Store.Stat(ctx, from)
	if err != nil {
		return fmt.Errorf("copy: %w", err)
	}
	return s.grow(ctx, "copy", to, info.Size, func() error { return blobstore.Copy(ctx, s.Store, from, to) })
}

// grow runs a call that writes n bytes, and updates the state from its result.
func (s *Store) grow(ctx context.Context, op, key string, n int64, call func() error) error {
	useFloor := ctx.Value(floorAccessKey{}) != nil
	if !useFloor && s.needsPoll(n) {
		s.Check(ctx)
	}
	if err := s.claim(n, useFloor); err != nil {
		return fmt.Errorf("%s %s: %w", op, key, err)
	}
	err := call()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending -= n
	if err == nil {
		s.written += n
	}
	s.forgetRefusalLocked()
	return err
}

// maxRefusalAge is how old a poll may be for the floor to refuse a write by it.
const maxRefusalAge = time.Second

// needsPoll reports whether the floor would refuse n bytes by an old poll. Space may have been freed since.
func (s *Store) needsPoll(n int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.capacity.Known && n > s.roomLocked() && time.Since(s.checked) >= maxRefusalAge
}

// claim counts n bytes before they are written, so that concurrent puts also respect the floor.
func (s *Store) claim(n int64, useFloor bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if useFloor || !s.capacity.Known || n <= s.roomLocked() {
		s.pending += n
		return nil
	}
	s.denied = n
	s.o.Changed()
	free, floor := printable.Size(max(0, s.freeLocked())), printable.Size(s.o.Floor)
	return failure.New(fmt.Errorf("%w: %s free, %s reserved", blobstore.ErrFull, free, floor), "")
}
