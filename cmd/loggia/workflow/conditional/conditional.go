// Package conditional repeats a read-modify-write that has lost against another writer.
package conditional

import (
	"errors"

	"loggia/gallery"
)

// maxAttempts is also the number of parallel jobs that are sure to succeed: an attempt fails only because another
// writer has succeeded.
const maxAttempts = 100

// Retry runs update until it returns anything but gallery.ErrPrecondition, or the attempts are used up. Each run must
// read the resource again, and make its write conditional on what it has read. A condition that the user gave must not
// be retried.
func Retry(update func() error) error {
	for attempt := 1; ; attempt++ {
		if err := update(); !errors.Is(err, gallery.ErrPrecondition) || attempt == maxAttempts {
			return err
		}
	}
}
