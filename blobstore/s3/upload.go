package s3

import (
	"context"
	"io"

	"github.com/minio/minio-go/v7"
)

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
