//go:build !linux

package steady

import "time"

// Count returns the time since the process started.
func Count() time.Duration { return time.Since(began) }

var began = time.Now()
