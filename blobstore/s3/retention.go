package s3

import (
	"context"
	"errors"
	"net/http"

	"github.com/minio/minio-go/v7"

	"loggia/blobstore"
)

// KeepsDeleted implements blobstore.Retainer. It is true with Object Lock, and with versioning unless a lifecycle rule
// expires the noncurrent versions.
func (s *Store) KeepsDeleted(ctx context.Context) (bool, error) {
	read := func(setting string, request func() error) error {
		err := s.retries.Brief().Do(ctx, "get", setting, func() error {
			err := request()
			if rejected(err) || statusCode(err) == http.StatusBadRequest { // from services that do not know the query
				return nil
			}
			return wrap(ctx, setting, "", err)
		})
		if errors.Is(err, blobstore.ErrForbidden) {
			return nil
		}
		return err
	}

	var lock string
	err := read("object lock", func() (err error) {
		lock, _, _, _, err = s.core.GetObjectLockConfig(ctx, s.bucket)
		return s.ignoreUnset(ctx, err)
	})
	if err != nil || lock == minio.Enabled {
		return err == nil, err
	}

	var versioning minio.BucketVersioningConfiguration
	err = read("versioning", func() (err error) {
		versioning, err = s.core.GetBucketVersioning(ctx, s.bucket)
		return s.ignoreUnset(ctx, err)
	})
	if err != nil || !versioning.Enabled() { // while it is suspended, new objects are deleted for good
		return false, err
	}

	var effects lifecycleEffects
	err = read("lifecycle", func() (err error) {
		effects, err = s.lifecycle(ctx)
		return err
	})
	return err == nil && !effects.expiresNoncurrent, err
}
