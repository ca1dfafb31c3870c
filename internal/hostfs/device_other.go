//go:build !darwin

package hostfs

import (
	"io"
	"os"
)

// Size returns the length of a regular file or a block device. It may move the file offset.
func Size(f *os.File) (int64, error) { return f.Seek(0, io.SeekEnd) }

// Sync makes a regular file or a block device durable.
func Sync(f *os.File) error { return f.Sync() }
