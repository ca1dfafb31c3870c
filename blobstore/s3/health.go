package s3

import (
	"context"
	"errors"
	"io"
	"time"

	"loggia/blobstore"
)

const maxHealthRead = 64 << 10 // bytes

// Capacity implements blobstore.Store. S3 does not report capacity, so Known is true only if a quota is configured.
func (s *Store) Capacity(ctx context.Context) (blobstore.Capacity, error) {
	if s.o.Quota == 0 {
		return blobstore.Capacity{}, nil
	}
	used, err := s.usage.bytes(ctx, s, time.Now)
	if err != nil {
		return blobstore.Capacity{}, err
	}
	return blobstore.Capacity{Known: true, Total: s.o.Quota, Free: max(0, s.o.Quota-used)}, nil
}

// reachable returns an error unless the bucket responds.
func (s *Store) reachable(ctx context.Context) error {
	if s.o.HealthKey == "" {
		// A policy with an s3:prefix condition denies HeadBucket, and a HEAD has no precise error.
		_, err := s.firstKey(ctx, s.prefix)
		return err
	}
	body, err := s.get(ctx, s.o.HealthKey, 0, -1)
	if errors.Is(err, blobstore.ErrNotFound) {
		return nil // unlike a HEAD, a GET tells a missing object from a missing bucket
	}
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.Copy(io.Discard, io.LimitReader(body, maxHealthRead))
	return err
}
