package s3

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"

	"loggia/blobstore"
)

const (
	uploadPartSize = 8 << 20
	maxUploadParts = 10_000 // the limit of S3
	abortTimeout   = 20 * time.Second
)

// Upload writes an object that may exceed blobstore.MaxObject, in parts. No decorator can read body twice, so Upload
// retries each request itself.
func (s *Store) Upload(ctx context.Context, key string, body io.Reader, size int64) error {
	if err := begin(ctx, "upload", key); err != nil {
		return err
	}
	if limit := int64(uploadPartSize * maxUploadParts); size < 0 || size > limit {
		return fmt.Errorf("s3 upload %s: %w: %d bytes, must be 0 to %d", key, blobstore.ErrTooLarge, size, limit)
	}
	if size <= uploadPartSize {
		data := make([]byte, size)
		if _, err := io.ReadFull(body, data); err != nil {
			return fmt.Errorf("s3 upload %s: read the content: %w", key, err)
		}
		return s.retries.Do(ctx, "put", key, func() error { return s.Put(ctx, key, data) })
	}
	m := &multipart{s: s, key: key}
	err := m.request(ctx, func() (err error) {
		m.id, err = s.core.NewMultipartUpload(ctx, s.bucket, s.prefix+key, s.creationOptions())
		return err
	})
	if err != nil {
		return err
	}
	if err := m.write(ctx, body, size); err != nil {
		if abortErr := m.abort(ctx); abortErr != nil {
			return fmt.Errorf("%w; its parts stay in the bucket, because the upload could not be aborted (%s)", err,
				blobstore.KindOf(abortErr))
		}
		return err
	}
	s.usage.written.Add(size)
	return nil
}

// multipart is an upload in progress. Its parts inherit the encryption of the request that began it.
type multipart struct {
	s       *Store
	key, id string
	parts   []minio.CompletePart
}

func (m *multipart) request(ctx context.Context, call func() error) error {
	return m.s.retries.Do(ctx, "put", m.key, func() error { return m.s.writeError(ctx, "upload", m.key, call()) })
}

func (m *multipart) write(ctx context.Context, body io.Reader, size int64) error {
	s := m.s
	buffer := make([]byte, uploadPartSize)
	for left := size; left > 0; left -= uploadPartSize {
		data := buffer[:min(left, uploadPartSize)]
		if _, err := io.ReadFull(body, data); err != nil {
			return fmt.Errorf("s3 upload %s: read the content: %w", m.key, err)
		}
		if err := m.request(ctx, func() error { return m.addPart(ctx, data) }); err != nil {
			return err
		}
	}
	err := m.request(ctx, func() error {
		_, err := s.core.CompleteMultipartUpload(ctx, s.bucket, s.prefix+m.key, m.id, m.parts, minio.PutObjectOptions{})
		if code(err) == "NoSuchUpload" {
			return nil // an attempt whose response was lost may have completed it, which the size shows
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.retries.Do(ctx, "stat", m.key, func() error { return s.compareSize(ctx, "upload", m.key, size) })
}

func (m *multipart) addPart(ctx context.Context, data []byte) error {
	s := m.s
	number := len(m.parts) + 1
	sums := s.encodeChecksum(data, blobstore.ChecksumMD5, blobstore.ChecksumMD5.Sum(data))
	o := minio.PutObjectPartOptions{Md5Base64: sums.md5, Sha256Hex: sums.sha256, DisableContentSha256: true}
	return s.send(ctx, data, func(ctx context.Context, body io.Reader) error {
		part, err := s.core.PutObjectPart(ctx, s.bucket, s.prefix+m.key, m.id, number, body, int64(len(data)), o)
		if err == nil {
			m.parts = append(m.parts, minio.CompletePart{PartNumber: number, ETag: part.ETag})
		}
		return err
	})
}

// abort frees the parts if it can, even if ctx has ended.
func (m *multipart) abort(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	return m.s.retries.Brief().Do(ctx, "delete", m.key, func() error {
		err := m.s.core.AbortMultipartUpload(ctx, m.s.bucket, m.s.prefix+m.key, m.id)
		if code(err) == "NoSuchUpload" {
			return nil
		}
		return wrap(ctx, "abort upload", m.key, err)
	})
}
