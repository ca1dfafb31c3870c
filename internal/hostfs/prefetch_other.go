//go:build !linux

package hostfs

import "os"

// Prefetch does nothing on this system.
func Prefetch(*os.File, []int64, int64) {}
