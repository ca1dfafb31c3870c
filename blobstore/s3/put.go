package s3

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/minio/minio-go/v7"

	"loggia/blobstore"
)

// Put implements blobstore.Store: one PUT with a checksum that the service is known to enforce,
// or one with CRC-32C (MD5 if the service rejects that) and a HEAD that compares the size.
func (s *Store) Put(ctx context.Context, key string, data []byte) error {
	putWith := func(kind blobstore.Checksum) error {
		return s.put(ctx, "put", key, data, kind, func() []byte { return kind.Sum(data) }, minio.PutObjectOptions{})
	}
	if kind := s.o.Checksum; kind != "" && kind != blobstore.ChecksumNone {
		return putWith(kind)
	}
	err := errRejected
	if !s.crcRejected.Load() {
		err = putWith(blobstore.ChecksumCRC32C)
	}
	if errors.Is(err, errRejected) {
		if err = putWith(blobstore.ChecksumMD5); err == nil {
			s.crcRejected.Store(true)
		}
	}
	if err != nil {
		return err
	}
	return s.compareSize(ctx, "put", key, int64(len(data)))
}

// PutChecksum implements blobstore.ChecksumPutter.
func (s *Store) PutChecksum(ctx context.Context, key string, data []byte, kind blobstore.Checksum, sum []byte) error {
	return s.put(ctx, "put", key, data, kind, func() []byte { return sum }, minio.PutObjectOptions{})
}

// PutIfAbsent implements blobstore.ConditionalPutter by If-None-Match: *.
func (s *Store) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	var o minio.PutObjectOptions
	o.SetMatchETagExcept("*")
	err := s.put(ctx, "put if absent", key, data, blobstore.ChecksumSHA256,
		func() []byte { return blobstore.ChecksumSHA256.Sum(data) }, o)
	if errors.Is(err, errKeyExists) {
		return false, nil
	}
	return err == nil, err
}

// errRejected marks a response that may mean that the service does not support a header of the request.
var errRejected = errors.New("request rejected")

func rejected(err error) bool {
	_, known := codes[code(err)]
	status := statusCode(err)
	return (status == http.StatusBadRequest || status == http.StatusNotImplemented) && !known && code(err) != "RequestTimeout"
}

// errKeyExists is returned by put if the If-None-Match condition fails.
var errKeyExists = errors.New("key already exists")

// put sends one PUT, with the retries of retryFolderRace. sum is called only after the arguments are validated.
func (s *Store) put(ctx context.Context, op, key string, data []byte,
	kind blobstore.Checksum, sum func() []byte, o minio.PutObjectOptions) error {
	if err := blobstore.CheckPut(key, len(data)); err != nil {
		return fmt.Errorf("s3 %s: %w", op, err)
	}
	if err := begin(ctx, op, key); err != nil {
		return err
	}
	o.DisableMultipart = true
	o.DisableContentSha256 = true // no streaming signature: it costs a SHA-256 on both sides
	md5Base64, sha256Hex := addChecksum(&o, kind, sum())
	if !s.secure() && sha256Hex == "" {
		// Without TLS the payload must be signed, or it could be replaced in transit.
		sha256Hex = hex.EncodeToString(blobstore.ChecksumSHA256.Sum(data))
	}
	var info minio.UploadInfo
	err := retryFolderRace(func() (err error) {
		wctx, watch := newWatch(ctx, s.o.StallTimeout)
		body := &upload{watch: watch, rest: data}
		defer body.release()
		defer watch.end()
		info, err = s.core.PutObject(context.WithValue(wctx, uploadKey{}, body), s.o.Bucket, s.prefix+key,
			body, int64(len(data)), md5Base64, sha256Hex, o)
		return stalled(wctx, err)
	})
	switch c := code(err); {
	case c == "PreconditionFailed" || c == "ConditionalRequestConflict":
		return fmt.Errorf("s3 %s %s: %w", op, key, errKeyExists)
	case c == "NotImplemented" && o.Header().Get("If-None-Match") != "":
		return fmt.Errorf("s3 %s %s: %w: %v", op, key, errors.ErrUnsupported, err)
	case c == "NoSuchKey": // makes no sense for a put
		return wrap(ctx, op, key, fmt.Errorf("%w: %v", blobstore.ErrUnavailable, err))
	case rejected(err):
		return fmt.Errorf("%w: %w", errRejected, wrap(ctx, op, key, err))
	case err != nil:
		return wrap(ctx, op, key, err)
	}
	s.usage.written.Add(int64(len(data)))
	if want := o.UserMetadata[crc32cHeader]; want != "" && info.ChecksumCRC32C != "" && info.ChecksumCRC32C != want {
		return wrap(ctx, op, key, fmt.Errorf("%w: the server computed CRC-32C %s, expected %s",
			blobstore.ErrDamaged, info.ChecksumCRC32C, want))
	}
	return nil
}

// retryFolderRace retries a write that fails with "access denied" or "no such key". MinIO stores a prefix as a folder
// and removes it with its last object. A write that races with that removal gets one of these errors
// (minio/minio#15157, #12914). A real denial costs two extra requests.
func retryFolderRace(write func() error) error {
	for again := 2; ; again-- {
		err := write()
		c := code(err)
		if again == 0 || c != "AccessDenied" && c != "NoSuchKey" {
			return err
		}
	}
}

const crc32cHeader = "X-Amz-Checksum-Crc32c"

// addChecksum sets the header for sum or returns it as an argument for minio-go, depending on its kind.
func addChecksum(o *minio.PutObjectOptions, kind blobstore.Checksum, sum []byte) (md5Base64, sha256Hex string) {
	switch kind {
	case blobstore.ChecksumCRC32C:
		o.UserMetadata = map[string]string{crc32cHeader: base64.StdEncoding.EncodeToString(sum)}
	case blobstore.ChecksumMD5:
		md5Base64 = base64.StdEncoding.EncodeToString(sum)
	case blobstore.ChecksumSHA256:
		sha256Hex = hex.EncodeToString(sum)
	}
	return md5Base64, sha256Hex
}

func (s *Store) compareSize(ctx context.Context, op, key string, want int64) error {
	info, err := s.Stat(ctx, key)
	if errors.Is(err, blobstore.ErrNotFound) {
		return wrap(ctx, op, key, fmt.Errorf("%w: the object is missing after a successful write", blobstore.ErrUnavailable))
	}
	if err != nil {
		return err
	}
	if info.Size != want {
		return wrap(ctx, op, key, fmt.Errorf("%w: %d bytes arrived of %d", blobstore.ErrDamaged, info.Size, want))
	}
	return nil
}

// Copy implements blobstore.Copier with a server-side copy.
func (s *Store) Copy(ctx context.Context, from, to string) error {
	if err := blobstore.CheckKey(to); err != nil {
		return fmt.Errorf("s3 copy: %w", err)
	}
	src, err := s.Stat(ctx, from)
	if err != nil || from == to {
		return err
	}
	var info minio.ObjectInfo
	err = retryFolderRace(func() (err error) {
		info, err = s.core.CopyObject(ctx, s.o.Bucket, s.prefix+from, s.o.Bucket, s.prefix+to, nil,
			minio.CopySrcOptions{}, minio.PutObjectOptions{})
		return err
	})
	if err != nil {
		return wrap(ctx, "copy", to, err)
	}
	if info.ETag == "" {
		return wrap(ctx, "copy", to, fmt.Errorf("%w: response has no copy result", blobstore.ErrUnavailable))
	}
	s.usage.written.Add(src.Size)
	return s.compareSize(ctx, "copy", to, src.Size)
}

const uploadPartSize = 8 << 20

// Upload writes an object that may exceed blobstore.MaxObject, in parts. Only ctx limits how long that takes.
func (s *Store) Upload(ctx context.Context, key string, body io.Reader, size int64) error {
	if err := begin(ctx, "upload", key); err != nil {
		return err
	}
	_, err := s.core.Client.PutObject(ctx, s.o.Bucket, s.prefix+key, body, size,
		minio.PutObjectOptions{PartSize: uploadPartSize, SendContentMd5: true, DisableContentSha256: true})
	if err != nil {
		return wrap(ctx, "upload", key, err)
	}
	return nil
}
