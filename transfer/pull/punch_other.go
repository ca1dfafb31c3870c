//go:build !linux

package pull

import "os"

// punch always fails on this platform, so the caller writes zeros.
func punch(*os.File, int64, int64) bool { return false }
