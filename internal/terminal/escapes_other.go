//go:build !windows

package terminal

import "os"

// EnableEscapes reports whether the terminal f interprets escape sequences.
func EnableEscapes(*os.File) bool { return true }
