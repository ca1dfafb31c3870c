package blobstore

import (
	"context"
	"errors"
	"fmt"
)

// Copy copies an object within s. If the underlying store cannot copy, the error wraps errors.ErrUnsupported, and the
// caller must use Get and Put.
//
// Every decorator implements Copier through this function, so a type assertion proves nothing. Use CanCopy.
func Copy(ctx context.Context, s Store, from, to string) error {
	c, ok := s.(Copier)
	if !ok {
		return fmt.Errorf("copy %s: %w", to, errors.ErrUnsupported)
	}
	return c.Copy(ctx, from, to)
}

// CanCopy reports whether Copy works on s.
func CanCopy(s Store) bool {
	for {
		u, ok := s.(interface{ Unwrap() Store })
		if !ok {
			_, ok := s.(Copier)
			return ok
		}
		s = u.Unwrap()
	}
}
