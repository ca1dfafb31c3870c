package blobstore

import (
	"context"
	"time"
)

// MaxLinkLife is the maximum lifetime of a Link.
const MaxLinkLife = time.Hour

// Link is a presigned URL. It lets its holder read one range of one object without credentials until it expires, so it
// is a secret.
type Link struct {
	Origin string // scheme://host[:port]
	Path   string // its path and query, signature included
	CA     []byte // PEM certificates to trust for the origin; nil means the system roots
}

// String keeps the secret out of logs.
func (l Link) String() string { return "link to " + l.Origin + " (hidden)" }

// GoString keeps it out of %#v too.
func (l Link) GoString() string { return "blobstore.Link{" + l.String() + "}" }

// Linker is implemented by stores that can presign URLs. Use LinkerOf to find it. Decorators do not implement it,
// because presigning sends no request that they could retry, limit or count.
type Linker interface {
	// Link presigns a read of n > 0 bytes at offset off. life must be between 1 second and MaxLinkLife. The holder must
	// send the header `Range: bytes=<off>-<off+n-1>`, which is signed. The URL therefore grants no other range, key or
	// method, provided that the store enforces signatures, which the probe tests. Link does not check that the object
	// exists. It fails with ErrInvalidKey, ErrRange or a credentials error.
	Link(ctx context.Context, key string, off, n int64, life time.Duration) (Link, error)
}

// LinkerOf returns the Linker of s or of the store that s decorates, if there is one.
func LinkerOf(s Store) (Linker, bool) {
	for {
		if l, ok := s.(Linker); ok {
			return l, true
		}
		u, ok := s.(interface{ Unwrap() Store })
		if !ok {
			return nil, false
		}
		s = u.Unwrap()
	}
}
