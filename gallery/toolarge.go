package gallery

import "errors"

// TooLarge reports whether err refuses a request for its size: ErrLimit on the field "body". Unlike other limits, a retry
// cannot succeed.
func TooLarge(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Kind == ErrLimit && e.Field == "body"
}
