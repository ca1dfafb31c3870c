//go:build !linux

package diskformat

// nextData reports everything as data. Holes are detected only on Linux.
func (f *file) nextData(off int64) (start, end int64, err error) { return off, f.size, nil }
