//go:build !linux

package diskformat

// nextData takes everything for data: holes are asked for on Linux only.
func (f *file) nextData(off int64) (start, end int64, err error) { return off, f.size, nil }
