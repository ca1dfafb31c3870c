package blobstore

import (
	"context"
	"errors"
)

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
