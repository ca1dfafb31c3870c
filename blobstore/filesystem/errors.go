package filesystem

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"loggia/blobstore"
	"loggia/internal/failure"
)

// direction distinguishes reads from writes, because some errnos mean different things for each.
type direction bool

const (
	reading direction = false
	writing direction = true
)

// wrap maps a file system error to a blobstore error. Errors that already have a kind, including context errors, are
// returned unchanged.
func wrap(err error, d direction) error {
	if err == nil || blobstore.KindOf(err) != blobstore.KindOther {
		return err
	}
	return failure.Wrap(kind(err, d), err)
}

func kind(err error, d direction) error {
	is := func(targets ...error) bool {
		for _, t := range targets {
			if errors.Is(err, t) {
				return true
			}
		}
		return false
	}
	switch {
	case is(syscall.ENOSPC, syscall.EDQUOT, syscall.EFBIG):
		return blobstore.ErrFull
	case is(fs.ErrPermission, syscall.EROFS):
		return blobstore.ErrForbidden
	case d == writing && is(syscall.ENOTDIR, syscall.EISDIR, syscall.ENOTEMPTY, syscall.EEXIST):
		return blobstore.ErrInvalidKey // one key is a parent directory of another
	case d == reading && is(syscall.ENOTDIR, syscall.EISDIR, syscall.ELOOP):
		return blobstore.ErrNotFound // a directory or symlink is not an object
	case d == reading && is(syscall.EIO, syscall.EBADMSG):
		return blobstore.ErrDamaged // the disk cannot read the data
	}
	return blobstore.ErrUnavailable
}

// begin validates the key and checks ctx.
func begin(ctx context.Context, op, key string) error {
	if err := blobstore.CheckKey(key); err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s %s: %w", op, key, err)
	}
	return nil
}

func named(op, key string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s: %w", op, key, err)
}
