package stores

import (
	"context"

	"golang.org/x/sync/semaphore"

	"loggia/blobstore"
)

// generationFirst writes a cluster generation that a store lacks. Nothing else changes the store before that has
// succeeded (C8), so a store that takes no writes can still serve reads after a recovery.
type generationFirst struct {
	blobstore.Store
	lock  *semaphore.Weighted
	write func(context.Context, blobstore.Store) error // nil once it has succeeded
}

func (s *generationFirst) change(ctx context.Context, call func() error) error {
	err := s.lock.Acquire(ctx, 1)
	if err != nil {
		return err
	}
	if s.write != nil {
		err = s.write(ctx, withBriefRetries(s.Store))
	}
	if err == nil {
		s.write = nil
	}
	s.lock.Release(1)
	if err != nil {
		return err
	}
	return call()
}

func (s *generationFirst) Unwrap() blobstore.Store { return s.Store }

func (s *generationFirst) Put(ctx context.Context, key string, data []byte) error {
	return s.change(ctx, func() error { return s.Store.Put(ctx, key, data) })
}

func (s *generationFirst) Copy(ctx context.Context, from, to string) error {
	return s.change(ctx, func() error { return blobstore.Copy(ctx, s.Store, from, to) })
}

func (s *generationFirst) Delete(ctx context.Context, key string) error {
	return s.change(ctx, func() error { return s.Store.Delete(ctx, key) })
}
