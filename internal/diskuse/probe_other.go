//go:build !linux

package diskuse

import (
	"errors"
	"os"
)

// Probe finds nothing on this system.
func Probe(string) Uses { return nil }

// IsMountPoint is false on this system, which mounts only directories.
func IsMountPoint(string) bool { return false }

// CheckUnshared always fails, because this system cannot tell who has a file open.
func CheckUnshared(string) error { return errors.ErrUnsupported }

// IsMountedAfterDeletion is false on this system, which mounts only directories.
func IsMountedAfterDeletion(string) bool { return false }

// SectorSize returns 0, because it is unknown on this system.
func SectorSize(*os.File) int { return 0 }
