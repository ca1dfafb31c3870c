//go:build !linux

package hostfs

import "errors"

// ResetAttributes always fails on this platform.
func ResetAttributes(string) error { return errors.ErrUnsupported }
