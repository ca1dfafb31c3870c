package s3

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/minio/minio-go/v7"

	"loggia/blobstore"
)

// Object provides random access to an object with an arbitrary key, written by other software. If its ETag changes,
// reads fail with blobstore.ErrDamaged. Reads use the context passed to OpenObject.
type Object struct {
	ctx  context.Context
	s    *Store
	key  string
	etag string
	size int64
}

// OpenObject opens an object in the bucket. The key need not be a valid blobstore key.
func (s *Store) OpenObject(ctx context.Context, key string) (*Object, error) {
	if key == "" || len(key) > 1024 {
		return nil, fmt.Errorf("s3 open: %w: must be 1 to 1024 bytes", blobstore.ErrInvalidKey)
	}
	var info minio.ObjectInfo
	err := s.retries.Brief().Do(ctx, "stat", key, func() (err error) {
		info, err = s.head(ctx, key)
		return wrap(ctx, "open", key, err)
	})
	if err != nil {
		return nil, err
	}
	return &Object{ctx: ctx, s: s, key: key, etag: info.ETag, size: info.Size}, nil
}

// Size is the length in bytes.
func (o *Object) Size() int64 { return o.size }

// ETag is the entity tag that the object had when it was opened.
func (o *Object) ETag() string { return o.etag }

// Close does nothing. The store must be closed separately.
func (o *Object) Close() error { return nil }

// ReadAt implements io.ReaderAt by one ranged GET. It waits out throttling, and leaves other retries to the caller.
func (o *Object) ReadAt(p []byte, off int64) (n int, err error) {
	err = throttledOnly(o.s.retries).Do(o.ctx, "get", o.key, func() (err error) {
		n, err = o.readAt(p, off)
		return err
	})
	return n, err
}

func (o *Object) readAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, fmt.Errorf("s3 read %s: %w: offset %d", o.key, blobstore.ErrRange, off)
	}
	if off >= o.size {
		return 0, io.EOF
	}
	want := p[:min(int64(len(p)), o.size-off)]
	if len(want) == 0 {
		return 0, nil
	}

	var get minio.GetObjectOptions
	if err := errors.Join(get.SetRange(off, off+int64(len(want))-1), get.SetMatchETag(o.etag)); err != nil {
		return 0, err
	}

	ctx, watch := newWatch(o.ctx, o.s.o.StallTimeout)
	defer watch.end()
	body, info, _, err := o.s.core.GetObject(ctx, o.s.bucket, o.s.prefix+o.key, get)
	if code(err) == "PreconditionFailed" || err == nil && info.ETag != o.etag {
		err = errors.Join(err, fmt.Errorf("%w: the object changed while it was read", blobstore.ErrDamaged))
	}
	if body != nil {
		defer body.Close()
	}
	if err != nil {
		return 0, wrap(o.ctx, "read", o.key, stalled(ctx, err))
	}

	n, err := io.ReadFull(body, want)
	if err != nil {
		return n, wrap(o.ctx, "read", o.key, fmt.Errorf("%w: %w", blobstore.ErrUnavailable, stalled(ctx, err))) // the connection broke
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}
