package s3

import (
	"context"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// KeepsDeleted implements blobstore.Retainer. It is true with Object Lock or versioning, whatever the lifecycle rules.
func (s *Store) KeepsDeleted(ctx context.Context) (bool, error) {
	if locks, err := s.LocksObjects(ctx); locks || err != nil {
		return locks, err
	}
	var versioning minio.BucketVersioningConfiguration
	err := s.readSetting(ctx, "versioning", func() (err error) {
		versioning, err = s.core.GetBucketVersioning(ctx, s.bucket)
		return err
	})
	return versioning.Enabled(), err // while it is suspended, new objects are deleted for good
}

// LocksObjects reports whether the bucket is known to have Object Lock.
func (s *Store) LocksObjects(ctx context.Context) (bool, error) {
	var lock string
	err := s.readSetting(ctx, "object lock", func() (err error) {
		lock, _, _, _, err = s.core.GetObjectLockConfig(ctx, s.bucket)
		return err
	})
	return lock == minio.Enabled, err
}

// readSetting requests a bucket setting. It is no error if the service does not know the query or a policy denies it,
// but invalid or expired credentials are.
func (s *Store) readSetting(ctx context.Context, setting string, request func() error) error {
	return s.retries.Brief().Do(ctx, "get", setting, func() error {
		err := s.ignoreUnset(ctx, request())
		denied := code(err) == "AccessDenied" || statusCode(err) == http.StatusForbidden && codeKind(code(err)) == nil
		if rejected(err) || denied {
			return nil
		}
		return wrap(ctx, setting, "", err)
	})
}
