package s3

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http"
	"time"

	"loggia/blobstore"
)

// Presign implements blobstore.Presigner with a presigned GET that signs the Range header. It sends no request, except once
// on AWS to find the bucket's region.
func (s *Store) Presign(ctx context.Context, key string, off, n int64, life time.Duration) (blobstore.PresignedURL, error) {
	if err := begin(ctx, "link", key); err != nil {
		return blobstore.PresignedURL{}, err
	}
	if off < 0 || n < 1 || off > blobstore.MaxObject-n {
		return blobstore.PresignedURL{}, fmt.Errorf("s3 link %s: %w: %d bytes at %d", key, blobstore.ErrRange, n, off)
	}
	if life < time.Second || life > blobstore.MaxPresignedLife {
		return blobstore.PresignedURL{}, fmt.Errorf("s3 presign %s: lifetime %v must be from 1s to %v",
			key, life, blobstore.MaxPresignedLife)
	}
	signed := http.Header{"Range": {fmt.Sprintf("bytes=%d-%d", off, off+n-1)}}
	u, err := s.presign(ctx, key, life, signed)
	if err != nil {
		return blobstore.PresignedURL{}, wrap(ctx, "link", key, err)
	}
	return blobstore.PresignedURL{Origin: u.Scheme + "://" + u.Host, Path: u.RequestURI(), CA: s.ca}, nil
}

// certificates returns only the certificates of a PEM file, dropping any other content such as keys.
func certificates(file []byte) (out []byte) {
	for {
		var block *pem.Block
		block, file = pem.Decode(file)
		if block == nil {
			return out
		}
		if block.Type == "CERTIFICATE" {
			out = append(out, pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: block.Bytes})...)
		}
	}
}
