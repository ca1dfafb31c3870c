//go:build !linux

package diskuse

import "os"

// Probe finds nothing on this system.
func Probe(string) Uses { return nil }

// IsMountPoint is false on this system, which mounts only directories.
func IsMountPoint(string) bool { return false }

// SectorSize returns 0, because it is unknown on this system.
func SectorSize(*os.File) int { return 0 }
