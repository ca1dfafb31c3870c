// Package fileio counts the reads of the test process, so that tests can tell linear work from quadratic work.
// It needs Linux.
package fileio

import (
	"fmt"
	"os"
	"testing"
)

// Reads is a number of system calls that read, and the bytes that they returned.
type Reads struct{ Calls, Bytes int64 }

// Count returns the reads of the whole process during fn. No other test may run meanwhile.
func Count(t testing.TB, fn func()) Reads {
	t.Helper()
	before := total(t)
	fn()
	after := total(t)
	return Reads{after.Calls - before.Calls, after.Bytes - before.Bytes}
}

func total(t testing.TB) (r Reads) {
	t.Helper()
	text, err := os.ReadFile("/proc/self/io")
	if err == nil {
		var written int64
		_, err = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d\nsyscr: %d", &r.Bytes, &written, &r.Calls)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Linear fails the test if measure reads over 1.5 times as much for each unit at 4 times the size. It returns the reads at
// that size.
func Linear(t testing.TB, size int, measure func(size int) Reads) Reads {
	t.Helper()
	small, large := measure(size), measure(4*size)
	t.Logf("size %d: %+v, size %d: %+v", size, small, 4*size, large)
	if small.Calls == 0 || large.Calls > 6*small.Calls || large.Bytes > 6*small.Bytes {
		t.Error("the reads do not grow linearly")
	}
	return large
}
