package stores

import (
	"errors"
	"time"

	"loggia/blobstore"
)

const (
	// minContradictions tells a store that refuses only real data from one that has had a few brief outages.
	minContradictions = 3
	// refusalTimeout is how long a series may last. Writers ride out a shorter one, such as the restart of a storage server.
	refusalTimeout = 90 * time.Second
	// refusalMemory is how long a failed write counts without another one. It exceeds the pauses between retries.
	refusalMemory = 2 * time.Minute
)

// refusals is a series of failed writes of real data, without a success of a similar size. It detects a store that
// passes the test writes and still takes no images, as one with a nearly full drive does. The zero value is no series.
type refusals struct {
	first, last    time.Time
	size           int  // of the smallest refused object
	testPassed     bool // since the last failure
	contradictions int  // failures that followed a successful test
}

// add records a failed write, and reports whether the series has lasted too long for a passing fault.
func (r *refusals) add(began time.Time, size int, err error) (lasting bool) {
	if began.Sub(r.last) > refusalMemory {
		*r = refusals{first: time.Now(), size: size}
	}
	if r.testPassed {
		r.contradictions++
	}
	r.testPassed = false
	r.last = time.Now()
	r.size = min(r.size, size)
	return r.contradictions >= minContradictions && began.Sub(r.first) >= max(refusalTimeout, failureLimit(err))
}

// succeeded ends the series, unless the object was far smaller than the refused ones.
func (r *refusals) succeeded(size int) {
	if size >= r.size/2 {
		*r = refusals{}
	}
}

// failureLimit returns how long test writes may fail with an error before the store counts as full.
func failureLimit(err error) time.Duration {
	if errors.Is(err, blobstore.ErrThrottled) {
		return throttleTimeout
	}
	return writeTimeout
}
