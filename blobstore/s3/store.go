package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"loggia/blobstore"
)

// Store is a blobstore.Store in one bucket. It also is a Copier, a ChecksumPutter, a
// ConditionalPutter, a Clock, an Expirer, an Advisor and a Linker.
type Store struct {
	o         Options
	core      minio.Core
	transport *http.Transport
	ca        []byte // PEM certificates to trust for the service; nil means the system roots
	prefix    string // before every key: empty, or ending in a slash

	keys             replaceableProvider
	usage            usage
	crcRejected      atomic.Bool // the service rejects the CRC-32C header and accepts Content-MD5
	headBucketDenied atomic.Bool // the policy allows listing only under the prefix
}

// Open validates the options and reads the files that they name. It sends no request, so a missing bucket is only
// detected by Capacity or the probe.
func Open(o Options) (*Store, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o = o.withDefaults()
	transport, ca, err := o.transport()
	if err != nil {
		return nil, err
	}
	s := &Store{o: o, transport: transport, ca: ca}
	if err := s.SetCredentials(o.Credentials); err != nil {
		return nil, err
	}
	scheme, host, _ := strings.Cut(strings.TrimRight(o.Endpoint, "/"), "://")
	client, err := minio.New(host, &minio.Options{
		Creds:        credentials.New(&s.keys),
		Secure:       scheme == "https",
		Transport:    checked{next: transport},
		Region:       o.Region,
		BucketLookup: o.lookup(),
		MaxRetries:   o.MaxRetries,
	})
	if err != nil {
		return nil, fmt.Errorf("s3: %w", err)
	}
	s.core = minio.Core{Client: client}
	if o.Prefix != "" {
		s.prefix = o.Prefix + "/"
	}
	return s, nil
}

// Close closes the idle connections.
func (s *Store) Close() error {
	s.transport.CloseIdleConnections()
	return nil
}

func (s *Store) secure() bool { return strings.HasPrefix(s.o.Endpoint, "https://") }

// begin validates the key and checks ctx.
func begin(ctx context.Context, op, key string) error {
	if err := blobstore.CheckKey(key); err != nil {
		return fmt.Errorf("s3 %s: %w", op, err)
	}
	return wrap(ctx, op, key, ctx.Err())
}

func (s *Store) Stat(ctx context.Context, key string) (blobstore.Info, error) {
	if err := begin(ctx, "stat", key); err != nil {
		return blobstore.Info{}, err
	}
	o, err := s.core.StatObject(ctx, s.o.Bucket, s.prefix+key, minio.StatObjectOptions{})
	if err != nil {
		return blobstore.Info{}, wrap(ctx, "stat", key, s.deniedOrMissing(ctx, key, s.notFound(ctx, err)))
	}
	if o.Size < 0 {
		return blobstore.Info{}, wrap(ctx, "stat", key, fmt.Errorf("%w: response has no Content-Length", blobstore.ErrUnavailable))
	}
	return blobstore.Info{Key: key, Size: o.Size, Modified: o.LastModified}, nil
}

// notFound checks whether a 404 response to HEAD, which has no body, refers to the object or the bucket. A missing
// bucket must not look like a lost object.
func (s *Store) notFound(ctx context.Context, err error) error {
	if !errors.Is(classify(err), blobstore.ErrNotFound) {
		return err
	}
	if berr := s.reachable(ctx); berr != nil {
		return berr
	}
	return err
}

// reachable returns an error unless the bucket responds.
func (s *Store) reachable(ctx context.Context) error {
	var headErr error
	if !s.headBucketDenied.Load() {
		var exists bool
		exists, headErr = s.core.BucketExists(ctx, s.o.Bucket)
		if exists || headErr != nil && statusCode(headErr) != http.StatusForbidden {
			return headErr
		}
	}
	// A policy with an s3:prefix condition denies HeadBucket, and versitygw returns 404 for unknown
	// access keys too. A listing works in the first case and has a precise error in the second.
	_, err := s.firstKey(ctx, s.prefix)
	if err == nil && headErr != nil {
		s.headBucketDenied.Store(true)
	}
	return err
}

// firstKey returns the first key of the bucket that starts with prefix, or "".
func (s *Store) firstKey(ctx context.Context, prefix string) (string, error) {
	o := minio.ListObjectsOptions{Prefix: prefix, MaxKeys: 1, Recursive: true}
	for object := range s.core.ListObjectsIter(ctx, s.o.Bucket, o) {
		return object.Key, object.Err
	}
	return "", ctx.Err()
}

// deniedOrMissing resolves an ambiguous 403: S3 hides missing keys that way from callers who may not list the
// whole bucket.
func (s *Store) deniedOrMissing(ctx context.Context, key string, err error) error {
	if s.prefix == "" || code(err) != "AccessDenied" {
		return err
	}
	if first, listErr := s.firstKey(ctx, s.prefix+key); listErr == nil && first != s.prefix+key {
		return blobstore.ErrNotFound
	}
	return err
}

// List implements blobstore.Store. Keys out of order are an error, because garbage collection relies on the order.
func (s *Store) List(ctx context.Context, prefix, after string, fn func(blobstore.Info) error) error {
	if !blobstore.PossiblePrefix(prefix) {
		return wrap(ctx, "list", prefix, ctx.Err()) // no valid key has this prefix
	}
	noOwner := false
	o := minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true, FetchOwner: &noOwner}
	// Garage and SeaweedFS omit keys unless start-after lies inside the listed folder. Other cases are filtered here.
	if after != "" && strings.HasPrefix(after, prefix) && (prefix == "" || strings.HasSuffix(prefix, "/")) {
		o.StartAfter = s.prefix + after
	}
	last := after
	for object := range s.core.ListObjectsIter(ctx, s.o.Bucket, o) {
		if object.Err != nil {
			return wrap(ctx, "list", prefix, object.Err)
		}
		key, ours := strings.CutPrefix(object.Key, s.prefix)
		if !ours || blobstore.CheckKey(key) != nil {
			continue // not written by this store
		}
		if o.StartAfter == "" && key <= after {
			continue
		}
		if key <= last || !strings.HasPrefix(key, prefix) {
			return wrap(ctx, "list", prefix, fmt.Errorf("%w: list out of order: %q after %q", blobstore.ErrDamaged, key, last))
		}
		last = key
		if err := ctx.Err(); err != nil {
			break
		}
		if err := fn(blobstore.Info{Key: key, Size: object.Size, Modified: object.LastModified}); err != nil {
			return err
		}
	}
	return wrap(ctx, "list", prefix, ctx.Err()) // the iterator ends silently on cancellation
}

func (s *Store) Delete(ctx context.Context, key string) error {
	if err := begin(ctx, "delete", key); err != nil {
		return err
	}
	err := s.core.RemoveObject(ctx, s.o.Bucket, s.prefix+key, minio.RemoveObjectOptions{})
	s.usage.deleted.Store(true)
	if err != nil && errors.Is(classify(err), blobstore.ErrNotFound) {
		return nil
	}
	return wrap(ctx, "delete", key, err)
}

// Capacity implements blobstore.Store. S3 does not report capacity, so Known is true only if a quota is configured. It
// also serves as a health check, and fails if the bucket is unreachable.
func (s *Store) Capacity(ctx context.Context) (blobstore.Capacity, error) {
	if err := s.reachable(ctx); err != nil {
		return blobstore.Capacity{}, wrap(ctx, "capacity", "", err)
	}
	if s.o.Quota == 0 {
		return blobstore.Capacity{}, nil
	}
	used, err := s.used(ctx)
	if err != nil {
		return blobstore.Capacity{}, err
	}
	return blobstore.Capacity{Known: true, Total: s.o.Quota, Free: max(0, s.o.Quota-used)}, nil
}

func (s *Store) used(ctx context.Context) (int64, error) {
	if s.o.Used != nil {
		return s.o.Used(), nil
	}
	return s.usage.bytes(ctx, s, time.Now)
}

// Time implements blobstore.Clock with the Date header of a response, which may be an error response.
func (s *Store) Time(ctx context.Context) (time.Time, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, s.o.Endpoint, nil)
	if err != nil {
		return time.Time{}, wrap(ctx, "time", "", err)
	}
	req.Close = true // Ceph RGW 16 sends a stray chunk after this response, which would corrupt the next one
	resp, err := s.transport.RoundTrip(req)
	if err != nil {
		return time.Time{}, wrap(ctx, "time", "", err)
	}
	_ = resp.Body.Close() // HEAD has none
	t, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		return time.Time{}, wrap(ctx, "time", "", fmt.Errorf("%w: response without a date", blobstore.ErrUnavailable))
	}
	return t, nil
}
