//go:build !linux

package diskformat

// seekData reports everything as data. Holes are detected only on Linux.
func (f *file) seekData(off int64) (start, end int64, err error) { return off, f.size, nil }
