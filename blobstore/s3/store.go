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
	"loggia/blobstore/retry"
)

// Store is a blobstore.Store in one bucket. It also is a Copier, a ChecksumPutter, a
// ConditionalPutter, a Clock, an Expirer, an Advisor and a Presigner.
type Store struct {
	o         Options
	core      minio.Core
	transport *http.Transport
	ca        []byte // PEM certificates to trust for the service; nil means the system roots
	bucket    string // o.Bucket or alias
	prefix    string // before every key: empty, or ending in a slash
	// retries are for calls that no decorator can repeat, and for later requests of a call that makes several.
	retries retry.Options

	keys     replaceableProvider
	usage    usage
	enforced atomic.Value // of blobstore.Checksum; see UseChecksum
	needsMD5 atomic.Bool  // the service has rejected the preferred checksum and accepted Content-MD5
}

// Open validates the options and reads the files that they name. It sends no request, so a missing bucket is only
// detected by the first one.
func Open(o Options) (*Store, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o = o.withDefaults()

	transport, ca, err := o.transport()
	if err != nil {
		return nil, err
	}

	s := &Store{o: o, transport: transport, ca: ca, bucket: o.Bucket, retries: retry.Default()}
	s.usage.changed = o.Changed
	var requests http.RoundTripper = checked{next: transport}
	if needsAlias(o.Bucket) {
		s.bucket, requests = alias, unaliased{s: s, next: requests}
	}
	if err := s.SetCredentials(o.Credentials); err != nil {
		return nil, err
	}

	scheme, host, _ := strings.Cut(strings.TrimRight(o.Endpoint, "/"), "://")
	client, err := minio.New(host, &minio.Options{
		Creds:        credentials.New(&s.keys),
		Secure:       scheme == "https",
		Transport:    requests,
		Region:       o.Region,
		BucketLookup: o.lookup(),
		MaxRetries:   o.MaxRetries,
	})
	if err != nil {
		return nil, fmt.Errorf("s3: %w", err)
	}

	// By default, minio-go replaces an AWS endpoint with its dual-stack name, which private DNS and allow lists do not cover.
	client.SetS3EnableDualstack(strings.Contains(host, ".dualstack."))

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

func throttledOnly(o retry.Options) retry.Options {
	o.Unavailable = retry.Policy{}
	o.Damaged = retry.Policy{}
	return o
}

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
	o, err := s.head(ctx, key)
	if err != nil {
		return blobstore.Info{}, wrap(ctx, "stat", key, err)
	}
	if o.Size < 0 {
		return blobstore.Info{}, wrap(ctx, "stat", key, fmt.Errorf("%w: response has no Content-Length", blobstore.ErrUnavailable))
	}
	return blobstore.Info{Key: key, Size: o.Size, Modified: o.LastModified}, nil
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
	for object := range s.core.ListObjectsIter(ctx, s.bucket, o) {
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
	err := s.core.RemoveObject(ctx, s.bucket, s.prefix+key, minio.RemoveObjectOptions{})
	s.usage.deleted.Store(true)
	if err != nil && errors.Is(classify(err), blobstore.ErrNotFound) {
		return nil
	}
	return wrap(ctx, "delete", key, err)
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
