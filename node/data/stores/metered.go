package stores

import (
	"context"

	"loggia/blobstore"
	"loggia/blobstore/filesystem"
	"loggia/internal/diskspace"
)

// meteredStore is a filesystem store that can use the space of the disk cache. It is below all other decorators, so
// every check and report sees the same capacity, and a write that the reserve refuses evicts nothing.
type meteredStore struct {
	*filesystem.Store
	dir   string
	space *diskspace.Meter
}

func (s meteredStore) Capacity(ctx context.Context) (blobstore.Capacity, error) {
	capacity, err := s.Store.Capacity(ctx)
	if err != nil || !capacity.Known {
		return capacity, err
	}
	if space, err := s.space.Available(s.dir); err == nil && !space.OutOfInodes {
		capacity.Free = space.Free
	}
	return capacity, nil
}

func (s meteredStore) Put(ctx context.Context, key string, data []byte) error {
	defer s.space.MakeRoom(s.dir, int64(len(data)))()
	return s.Store.Put(ctx, key, data)
}

func (s meteredStore) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	defer s.space.MakeRoom(s.dir, int64(len(data)))()
	return s.Store.PutIfAbsent(ctx, key, data)
}

func (s meteredStore) Copy(ctx context.Context, from, to string) error {
	if info, err := s.Stat(ctx, from); err == nil {
		defer s.space.MakeRoom(s.dir, info.Size)()
	}
	return s.Store.Copy(ctx, from, to)
}
