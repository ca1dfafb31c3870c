//go:build !linux

package hostfs

import (
	"errors"
	"os"
)

// CloneAlignment returns 0: blocks are cloned only on Linux.
func CloneAlignment(string) int64 { return 0 }

// Clone always fails on this platform.
func Clone(*os.File, int64, *os.File, int64, int64) error { return errors.ErrUnsupported }

// ReopenDirect always fails on this platform.
func ReopenDirect(*os.File) (*os.File, error) { return nil, errors.ErrUnsupported }
