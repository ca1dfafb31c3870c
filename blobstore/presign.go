package blobstore

import (
	"context"
	"time"
)

// MaxPresignedLife is the maximum lifetime of a PresignedURL.
const MaxPresignedLife = time.Hour

// PresignedURL lets its holder read one range of one object without credentials until it expires, so it
// is a secret.
type PresignedURL struct {
	Origin string // scheme://host[:port]
	Path   string // its path and query, signature included
	CA     []byte // PEM certificates to trust for the origin; nil means the system roots
}

// String keeps the secret out of logs.
func (l PresignedURL) String() string { return "link to " + l.Origin + " (hidden)" }

// GoString keeps it out of %#v too.
func (l PresignedURL) GoString() string { return "blobstore.PresignedURL{" + l.String() + "}" }

// Presigner is implemented by stores that can presign URLs. Use PresignerOf to find it. Decorators do not implement it,
// because presigning sends no request that they could retry, limit or count.
type Presigner interface {
	// Presign presigns a read of n > 0 bytes at offset off. life must be between 1 second and MaxPresignedLife. The holder must
	// send the header `Range: bytes=<off>-<off+n-1>`, which is signed. The URL therefore grants no other range, key or
	// method, provided that the store enforces signatures, which the probe tests. Presign does not check that the object
	// exists. It fails with ErrInvalidKey, ErrRange or a credentials error.
	Presign(ctx context.Context, key string, off, n int64, life time.Duration) (PresignedURL, error)
}

// PresignerOf returns the Presigner of s or of the store that s decorates, if there is one.
func PresignerOf(s Store) (Presigner, bool) {
	for {
		if l, ok := s.(Presigner); ok {
			return l, true
		}
		u, ok := s.(interface{ Unwrap() Store })
		if !ok {
			return nil, false
		}
		s = u.Unwrap()
	}
}
