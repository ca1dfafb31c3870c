package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"

	"loggia/blobstore"
)

// rawLifecycleKey is the context key of a *[]byte that receives the lifecycle document. minio-go's own parser
// drops rules in the form of Google Cloud Storage.
type rawLifecycleKey struct{}

func (s *Store) lifecycle(ctx context.Context) (lifecycleEffects, error) {
	var doc []byte
	_, err := s.core.GetBucketLifecycle(context.WithValue(ctx, rawLifecycleKey{}, &doc), s.bucket)
	if doc == nil {
		if err = s.ignoreUnset(ctx, err); rejected(err) {
			return lifecycleEffects{}, fmt.Errorf("s3 lifecycle: %w: %w", errors.ErrUnsupported, classify(err))
		}
		return lifecycleEffects{}, wrap(ctx, "lifecycle", "", err)
	}
	effects, err := parseLifecycle(doc, s.prefix)
	return effects, wrap(ctx, "lifecycle", "", err)
}

// ignoreUnset drops an error that only says that a bucket setting is not set or not supported.
func (s *Store) ignoreUnset(ctx context.Context, err error) error {
	switch code(err) {
	case "NoSuchLifecycleConfiguration", "ObjectLockConfigurationNotFoundError", "NoSuchObjectLockConfiguration",
		"NotImplemented", "MethodNotAllowed", "UnsupportedOperation":
		return nil
	}
	// Garage sends an empty 404. So may a proxy in front of a service that is down, hence the second request.
	if errors.Is(err, errEmptyNotFound) || statusCode(err) == http.StatusNotFound {
		return s.reachable(ctx)
	}
	return err
}

// ExpiryRules implements blobstore.Expirer. It includes rules that move objects to an offline archive class.
func (s *Store) ExpiryRules(ctx context.Context) ([]string, error) {
	effects, err := s.lifecycle(ctx)
	return effects.destructive, err
}

// Warnings implements blobstore.Advisor. It also names the rules of ExpiryRules, so a periodic check needs only this call.
func (s *Store) Warnings(ctx context.Context) []string {
	var warnings []string
	read := func(setting, action string, request func() error) {
		err := s.retries.Brief().Do(ctx, "get", setting, func() error {
			err := request()
			if rejected(err) {
				return fmt.Errorf("%w: %w", errors.ErrUnsupported, classify(err))
			}
			return wrap(ctx, setting, "", err)
		})
		if err == nil {
			return
		}
		warning := fmt.Sprintf("cannot check the bucket's %s (%s)", setting, blobstore.KindOf(err))
		if errors.Is(err, blobstore.ErrForbidden) {
			warning += ": allow s3:" + action
		}
		warnings = append(warnings, warning)
	}

	var effects lifecycleEffects
	read("lifecycle rules, which may delete image data", "GetLifecycleConfiguration", func() (err error) {
		effects, err = s.lifecycle(ctx)
		return err
	})
	if len(effects.destructive) > 0 {
		warnings = append(warnings, fmt.Sprintf("remove the lifecycle rules that delete or archive image data: %.180s",
			strings.Join(effects.destructive, ", ")))
	}
	if effects.unknownClass != "" {
		warnings = append(warnings, fmt.Sprintf("a lifecycle rule moves objects to the unknown storage class %.64q, which may "+
			"delete image data, as a cloud tier of Ceph does: remove the rule unless objects in that class stay readable",
			effects.unknownClass))
	}
	if effects.mayArchive {
		warnings = append(warnings, "a lifecycle rule moves objects to INTELLIGENT_TIERING: keep its archive tiers off, "+
			"because they make image data unreadable")
	} else if effects.tiering {
		warnings = append(warnings, "a lifecycle rule moves objects to another storage class: reads and scrubs may cost more")
	}

	var versioning minio.BucketVersioningConfiguration
	read("versioning", "GetBucketVersioning", func() (err error) {
		versioning, err = s.core.GetBucketVersioning(ctx, s.bucket)
		return s.ignoreUnset(ctx, err)
	})
	if (versioning.Enabled() || versioning.Suspended()) && !effects.expiresNoncurrent {
		warnings = append(warnings, "bucket versioning keeps deleted objects, so garbage collection frees no space: "+
			"add a lifecycle rule that expires noncurrent versions")
	}

	var lock string
	read("object lock", "GetBucketObjectLockConfiguration", func() (err error) {
		lock, _, _, _, err = s.core.GetObjectLockConfig(ctx, s.bucket)
		if rejected(err) { // from services that do not know the query
			return nil
		}
		return s.ignoreUnset(ctx, err)
	})
	if lock == minio.Enabled {
		warnings = append(warnings, "object lock is enabled, so deleted objects take space until their retention ends: "+
			"use a bucket without object lock")
	}
	return warnings
}
