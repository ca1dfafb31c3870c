package reserve

import (
	"context"
	"fmt"
	"io"
	"time"

	"loggia/blobstore"
)

type floorAccessKey struct{}

// WithFloorAccess returns a context whose writes are attempted even if the store counts as full. Garbage
// collection needs it, because it must write its deletion list and index before it can free anything.
func WithFloorAccess(ctx context.Context) context.Context {
	return context.WithValue(ctx, floorAccessKey{}, true)
}

// Unwrap returns the store below.
func (s *Store) Unwrap() blobstore.Store { return s.next }

// Put implements blobstore.Store. It fails with ErrFull before the floor is reached.
func (s *Store) Put(ctx context.Context, key string, data []byte) error {
	if err := blobstore.CheckPut(key, len(data)); err != nil {
		return fmt.Errorf("put: %w", err)
	}
	return s.grow(ctx, "put", key, int64(len(data)), func() error { return s.next.Put(ctx, key, data) })
}

// Copy implements blobstore.Copier, counting the copy's size.
func (s *Store) Copy(ctx context.Context, from, to string) error {
	if !blobstore.CanCopy(s.next) {
		return blobstore.Copy(ctx, s.next, from, to) // returns the ErrUnsupported error
	}
	if err := blobstore.CheckKey(to); err != nil {
		return fmt.Errorf("copy: %w", err)
	}
	info, err := s.next.Stat(ctx, from)
	if err != nil {
		return fmt.Errorf("copy: %w", err)
	}
	return s.grow(ctx, "copy", to, info.Size, func() error { return blobstore.Copy(ctx, s.next, from, to) })
}

// grow runs a call that writes n bytes, and updates the state from its result.
func (s *Store) grow(ctx context.Context, op, key string, n int64, call func() error) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s %s: %w", op, key, err)
	}
	useFloor := ctx.Value(floorAccessKey{}) != nil
	if !useFloor && s.needsPoll(n) {
		s.Check(ctx)
	}
	if err := s.claim(n, useFloor); err != nil {
		return fmt.Errorf("%s %s: %w", op, key, err)
	}
	err := call()
	s.update(func() {
		s.pending -= n
		if err == nil {
			s.written += n
		}
	})
	return err
}

// maxRefusalAge is how old a poll may be for the floor to refuse a write by it.
const maxRefusalAge = time.Second

// needsPoll reports whether the floor would refuse n bytes by an old poll. Space may have been freed since.
func (s *Store) needsPoll(n int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.stale && s.capacity.Known && n > s.roomLocked() &&
		s.o.Now().Sub(s.checked) >= maxRefusalAge
}

// claim counts n bytes before they are written, so that concurrent puts also respect the floor.
func (s *Store) claim(n int64, useFloor bool) error {
	var refused error
	s.update(func() {
		if !useFloor {
			refused = s.refuseLocked(n)
		}
		if refused == nil {
			s.pending += n
		} else {
			s.denied = n
		}
	})
	return refused
}

func (s *Store) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	return s.next.Get(ctx, key, off, n)
}

func (s *Store) Stat(ctx context.Context, key string) (blobstore.Info, error) {
	return s.next.Stat(ctx, key)
}

func (s *Store) List(ctx context.Context, prefix, after string, fn func(blobstore.Info) error) error {
	return s.next.List(ctx, prefix, after, fn)
}

// Delete implements blobstore.Store. The freed space is seen at the next poll.
func (s *Store) Delete(ctx context.Context, key string) error { return s.next.Delete(ctx, key) }

// Capacity implements blobstore.Store. It queries the store directly.
func (s *Store) Capacity(ctx context.Context) (blobstore.Capacity, error) {
	return s.next.Capacity(ctx)
}
