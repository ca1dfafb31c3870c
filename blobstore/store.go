// Package blobstore stores immutable objects by key.
//
// Store is the interface. The packages filesystem, s3 and memory implement it. The packages retry, limit, metrics,
// monitor and reserve decorate it, and compose combines them. Package storetest is the conformance suite for all of them.
package blobstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// MaxObject is the maximum object size, in bytes. Loggia splits larger data, so every write is one request of known
// size from a buffer that a retry can resend.
const MaxObject = 64 << 20

// Store keeps immutable objects by key. It is safe for concurrent use.
//
// Keys are relative paths of one or more segments of [a-z0-9._-], joined by single slashes; no segment is "." or "..";
// at most 512 bytes, and 255 per segment. Anything else is refused with ErrInvalidKey (CheckKey). Callers must not use
// one key as a folder of another ("a" and "a/b"): many stores are file systems, which refuse that with ErrInvalidKey.
//
// Decorators (retry, limit, metrics) follow the same contract. Package storetest verifies it for every implementation
// and decorator.
type Store interface {
	// Put stores data under key, atomically: readers see the whole object or none of it, even after a crash. The object
	// is durable when Put returns nil. Writing the same bytes twice is harmless, but callers must never write different
	// bytes to an existing key. Put keeps no reference to data.
	//
	// If ctx has already ended, nothing is stored. If Put fails or is canceled later, the object is either complete or
	// absent. Put does not clean up in that case, because it could delete an object that existed before.
	//
	// Errors: ErrFull, ErrTooLarge, ErrInvalidKey, ErrThrottled, ErrForbidden, ErrUnavailable.
	Put(ctx context.Context, key string, data []byte) error

	// Get opens n bytes of the object at offset off. A negative n reads to the end. The reader returns exactly the
	// requested bytes and then io.EOF. It fails with ErrDamaged if a complete response has fewer or more, and with
	// ErrUnavailable if the connection ends early. A range that extends beyond the object fails with ErrRange, either
	// immediately or on the first Read. The caller must close the reader.
	//
	// Errors: ErrNotFound, ErrRange, ErrDamaged and those of Put.
	Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error)

	// Stat returns an object's metadata, or ErrNotFound.
	Stat(ctx context.Context, key string) (Info, error)

	// List calls fn, in byte order, for every object whose key starts with prefix and is greater than after (which may
	// be empty). An error from fn stops the listing and is returned unwrapped. List may fail after fn has seen some of
	// the objects.
	List(ctx context.Context, prefix, after string, fn func(Info) error) error

	// Delete removes the object. A missing object is not an error.
	Delete(ctx context.Context, key string) error

	// Capacity returns the total and free space. Known is false if the store cannot tell, as with most S3 services.
	Capacity(ctx context.Context) (Capacity, error)
}

// Copier is implemented by stores that copy an object without moving its bytes through the caller.
// Callers use the functions Copy and CanCopy, which see through decorators.
type Copier interface {
	// Copy durably copies the object from to the key to. Errors: ErrNotFound and those of Put.
	Copy(ctx context.Context, from, to string) error
}

// Info describes one object.
type Info struct {
	Key      string
	Size     int64     // bytes
	Modified time.Time // by the store's clock
}

// Capacity is a store's total and free space, in bytes.
type Capacity struct {
	Known       bool
	Total, Free int64
}

// The kinds of failure. Errors of a Store wrap one of these, or the context's error.
var (
	ErrNotFound    = errors.New("object not found")
	ErrInvalidKey  = errors.New("invalid object key")
	ErrRange       = errors.New("range outside the object")
	ErrTooLarge    = errors.New("object too large")
	ErrFull        = newFailure("store is full")
	ErrReadOnly    = newFailure("store takes no writes") // for a lasting cause other than space
	ErrThrottled   = newFailure("store is throttling requests")
	ErrForbidden   = newFailure("store denied access")
	ErrUnavailable = newFailure("store is unavailable")
	ErrDamaged     = errors.New("store returned corrupt data")
)

// failure is an error of the store as a whole, and not of one object or call.
type failure struct{ text string }

func newFailure(text string) error { return &failure{text} }

func (f *failure) Error() string { return f.text }

// StoreFailure lets packages that may not import this one tell a failing store from a bug.
func (*failure) StoreFailure() {}

// Permanent reports whether retrying the call is pointless. Context errors are permanent, and unknown errors are
// assumed to be transient.
func Permanent(err error) bool {
	for _, k := range []error{ErrNotFound, ErrInvalidKey, ErrRange, ErrTooLarge, ErrFull, ErrReadOnly, ErrForbidden,
		context.Canceled, context.DeadlineExceeded} {
		if errors.Is(err, k) {
			return true
		}
	}
	return false
}

// Unwritable reports whether a write has failed because the store takes no writes, for lack of space or any other cause.
func Unwritable(err error) bool { return errors.Is(err, ErrFull) || errors.Is(err, ErrReadOnly) }

// Kind is the short stable name of a failure, as metrics and status show it.
type Kind string

// There is one kind for each error of this package, plus KindOK, KindCanceled and KindOther.
const (
	KindOK          Kind = "ok"
	KindNotFound    Kind = "not_found"
	KindInvalidKey  Kind = "invalid_key"
	KindRange       Kind = "range"
	KindTooLarge    Kind = "too_large"
	KindFull        Kind = "full"
	KindThrottled   Kind = "throttled"
	KindForbidden   Kind = "forbidden"
	KindUnavailable Kind = "unavailable"
	KindDamaged     Kind = "damaged"
	KindCanceled    Kind = "canceled" // the caller's context ended
	KindOther       Kind = "other"
)

// KindOf classifies err, and returns KindOK for nil. If err wraps several kinds, the most actionable one wins.
func KindOf(err error) Kind {
	if err == nil {
		return KindOK
	}
	for _, k := range []struct {
		err  error
		kind Kind
	}{
		{ErrNotFound, KindNotFound}, {ErrInvalidKey, KindInvalidKey}, {ErrRange, KindRange},
		{ErrTooLarge, KindTooLarge}, {ErrFull, KindFull}, {ErrForbidden, KindForbidden},
		{ErrThrottled, KindThrottled}, {ErrDamaged, KindDamaged}, {ErrUnavailable, KindUnavailable},
		{context.Canceled, KindCanceled}, {context.DeadlineExceeded, KindCanceled},
	} {
		if errors.Is(err, k.err) {
			return k.kind
		}
	}
	return KindOther
}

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
