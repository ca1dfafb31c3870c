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

// Put implements blobstore.Store. If the service is known to enforce a checksum, Put sends one PUT with that checksum.
// Otherwise it sends a PUT with CRC-32C (MD5 if the service rejects that), and then a HEAD to compare the size.
func (s *Store) Put(ctx context.Context, key string, data []byte) error {
	return s.putVerified(ctx, write{op: "put", key: key, data: data})
}

// PutIfAbsent implements blobstore.ConditionalPutter by If-None-Match: *. It is a Put in all other respects.
func (s *Store) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	err := s.putVerified(ctx, write{op: "put if absent", key: key, data: data, ifAbsent: true})
	if errors.Is(err, errKeyExists) {
		return false, nil
	}
	return err == nil, unsupportedIfRejected(err)
}

// PutChecksum implements blobstore.ChecksumPutter.
func (s *Store) PutChecksum(ctx context.Context, key string, data []byte, kind blobstore.Checksum, sum []byte) error {
	return unsupportedIfRejected(s.put(ctx, write{op: "put", key: key, data: data}, kind, func() []byte { return sum }))
}

// write describes the PUT of a whole object.
type write struct {
	op, key  string
	data     []byte
	ifAbsent bool
}

// UseChecksum sets the cheapest checksum that the service enforces, as found by a probe. Until then, Put sends CRC-32C
// (MD5 if that is rejected) and compares the object's size afterwards, as it does for ChecksumNone.
func (s *Store) UseChecksum(kind blobstore.Checksum) {
	s.enforced.Store(kind)
	s.needsMD5.Store(false)
}

// putVerified chooses a checksum and uploads the object with it. Once the service has rejected another checksum and
// accepted MD5, the store keeps using MD5. Some services do not support CRC-32C, and under Object Lock a signed SHA-256
// does not count as a checksum.
func (s *Store) putVerified(ctx context.Context, w write) error {
	putWith := func(kind blobstore.Checksum) error {
		return s.put(ctx, w, kind, func() []byte { return kind.Sum(w.data) })
	}
	enforced, _ := s.enforced.Load().(blobstore.Checksum)
	kind := enforced
	switch {
	case kind == blobstore.ChecksumCRC32C, kind == blobstore.ChecksumMD5:
		return putWith(kind)
	case s.needsMD5.Load():
		kind = blobstore.ChecksumMD5
	case kind != blobstore.ChecksumSHA256:
		kind = blobstore.ChecksumCRC32C
	}
	err := putWith(kind)
	if errors.Is(err, errRejected) && kind != blobstore.ChecksumMD5 {
		kind = blobstore.ChecksumMD5
		err = putWith(kind)
		if err == nil {
			s.needsMD5.Store(true)
		}
	}
	if err != nil || kind == enforced {
		return err
	}
	return s.compareSize(ctx, w.op, w.key, int64(len(w.data)))
}

// errRejected marks a response that may mean that the service does not support a header of the request.
var errRejected = errors.New("request rejected")

func rejected(err error) bool {
	status := statusCode(err)
	refusal := status == http.StatusBadRequest || status == http.StatusNotImplemented
	return refusal && codeKind(code(err)) == nil && code(err) != "RequestTimeout"
}

// unsupportedIfRejected marks a rejected request as errors.ErrUnsupported. It is used for optional features, whose
// requests are not worth repeating after a rejection.
func unsupportedIfRejected(err error) error {
	if errors.Is(err, errRejected) {
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	return err
}

// errKeyExists is returned by put if the If-None-Match condition fails.
var errKeyExists = errors.New("key already exists")

// put sends one PUT, with the retries of retryFolderRace. sum is called only after the arguments are validated.
func (s *Store) put(ctx context.Context, w write, kind blobstore.Checksum, sum func() []byte) error {
	if err := blobstore.CheckPut(w.key, len(w.data)); err != nil {
		return fmt.Errorf("s3 %s: %w", w.op, err)
	}
	if err := begin(ctx, w.op, w.key); err != nil {
		return err
	}

	sums := s.encodeChecksum(w.data, kind, sum())
	o := s.creationOptions()
	if sums.crc32c != "" {
		o.UserMetadata[crc32cHeader] = sums.crc32c
	}
	if w.ifAbsent {
		o.SetMatchETagExcept("*")
	}

	var info minio.UploadInfo
	err := s.send(ctx, w.data, func(ctx context.Context, body io.Reader) (err error) {
		info, err = s.core.PutObject(ctx, s.bucket, s.prefix+w.key, body, int64(len(w.data)), sums.md5, sums.sha256, o)
		return err
	})
	switch c := code(err); {
	case c == "PreconditionFailed":
		return fmt.Errorf("s3 %s %s: %w", w.op, w.key, errKeyExists)
	case c == "NoSuchKey": // makes no sense for a put
		return wrap(ctx, w.op, w.key, unavailable(err))
	case err != nil:
		return s.writeError(ctx, w.op, w.key, err)
	}

	s.usage.written.Add(int64(len(w.data)))
	if sums.crc32c != "" && info.ChecksumCRC32C != "" && info.ChecksumCRC32C != sums.crc32c {
		return wrap(ctx, w.op, w.key, fmt.Errorf("%w: the server computed CRC-32C %s, expected %s",
			blobstore.ErrDamaged, info.ChecksumCRC32C, sums.crc32c))
	}
	return nil
}

// creationOptions returns the options of every request that creates an object. minio-go sends the x-amz- keys of
// UserMetadata as they are.
func (s *Store) creationOptions() minio.PutObjectOptions {
	return minio.PutObjectOptions{
		UserMetadata:         s.o.Encryption.headers(),
		DisableMultipart:     true,
		DisableContentSha256: true, // no streaming signature: it costs a SHA-256 on both sides
	}
}

// send makes a request whose body is data, with the stall timeout and the retries of retryFolderRace.
func (s *Store) send(ctx context.Context, data []byte, request func(context.Context, io.Reader) error) error {
	return retryFolderRace(func() error {
		wctx, watch := newWatch(ctx, s.o.StallTimeout)
		body := &upload{watch: watch, rest: data}
		defer body.release()
		defer watch.end()
		return stalled(wctx, request(context.WithValue(wctx, uploadKey{}, body), body))
	})
}

// writeError is like wrap, for a failed write. It adds any advice about the encryption settings, and marks a rejection
// with errRejected. The advice comes before the service's message, because long errors are truncated.
func (s *Store) writeError(ctx context.Context, op, key string, err error) error {
	if advice := s.o.Encryption.advice(err); advice != "" && !errors.Is(classify(err), blobstore.ErrFull) {
		key += " (" + advice + ")"
	}
	if rejected(err) {
		return fmt.Errorf("%w: %w", errRejected, wrap(ctx, op, key, err))
	}
	return wrap(ctx, op, key, err)
}

// retryFolderRace retries a write that fails with "access denied" or "no such key". MinIO stores a prefix as a folder
// and removes it with its last object. A write that races with that removal gets one of these errors. A real denial
// costs two extra requests.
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

// checksums are the values of a request's checksum headers. Empty ones are not sent.
type checksums struct{ crc32c, md5, sha256 string }

func (s *Store) encodeChecksum(data []byte, kind blobstore.Checksum, sum []byte) (c checksums) {
	switch kind {
	case blobstore.ChecksumCRC32C:
		c.crc32c = base64.StdEncoding.EncodeToString(sum)
	case blobstore.ChecksumMD5:
		c.md5 = base64.StdEncoding.EncodeToString(sum)
	case blobstore.ChecksumSHA256:
		c.sha256 = hex.EncodeToString(sum)
	}
	if !s.secure() && c.sha256 == "" {
		// Without TLS the payload must be signed, or it could be replaced in transit.
		c.sha256 = hex.EncodeToString(blobstore.ChecksumSHA256.Sum(data))
	}
	return c
}

// compareSize checks with a HEAD request that the stored object has the expected size. It retries a throttled HEAD
// itself, because a retry by the caller would upload the whole object again.
func (s *Store) compareSize(ctx context.Context, op, key string, want int64) error {
	var info blobstore.Info
	err := throttledOnly(s.retries.Brief()).Do(ctx, "stat", key, func() (err error) {
		info, err = s.Stat(ctx, key)
		return err
	})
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
		info, err = s.core.CopyObject(ctx, s.bucket, s.prefix+from, s.bucket, s.prefix+to, s.o.Encryption.headers(),
			minio.CopySrcOptions{}, minio.PutObjectOptions{})
		return err
	})
	if err != nil {
		return unsupportedIfRejected(s.writeError(ctx, "copy", to, err))
	}
	if info.ETag == "" {
		return wrap(ctx, "copy", to, fmt.Errorf("%w: response has no copy result", blobstore.ErrUnavailable))
	}
	s.usage.written.Add(src.Size)
	return s.compareSize(ctx, "copy", to, src.Size)
}
