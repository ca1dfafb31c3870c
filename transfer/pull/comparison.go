package pull

import (
	"bytes"
	"cmp"
	"slices"

	"loggia/transfer/chunk"
)

// fileComparison is an io.WriterAt that compares the bytes with an existing file instead of writing them. It is not safe
// for concurrent use.
type fileComparison struct {
	file    SeedSource
	checked []fileRange
	buf     []byte
}

// fileRange is the bytes of a file from start up to end.
type fileRange struct{ start, end int64 }

// WriteAt returns errDiffers unless the file has b at off.
func (c *fileComparison) WriteAt(b []byte, off int64) (int, error) {
	c.buf = slices.Grow(c.buf[:0], len(b))[:len(b)]
	if n, _ := c.file.ReadAt(c.buf, off); !bytes.Equal(c.buf[:n], b) {
		return 0, errDiffers
	}
	c.markChecked(off, int64(len(b)))
	return len(b), nil
}

// markChecked exempts n bytes from the check in finish.
func (c *fileComparison) markChecked(off, n int64) {
	if last := len(c.checked) - 1; last >= 0 && c.checked[last].end == off {
		c.checked[last].end += n
		return
	}
	c.checked = append(c.checked, fileRange{off, off + n})
}

// finish returns errDiffers unless the file has the given length, and only zeros outside of the checked ranges.
func (c *fileComparison) finish(size int64) error {
	if c.file.Size() != size {
		return errDiffers
	}
	slices.SortFunc(c.checked, func(a, b fileRange) int { return cmp.Compare(a.start, b.start) })
	at := int64(0)
	for _, r := range append(c.checked, fileRange{size, size}) {
		if !isZero(c.file, at, r.start-at) {
			return errDiffers
		}
		at = max(at, r.end)
	}
	return nil
}

// isZero reports whether n bytes of src are zeros. It does not read holes.
func isZero(src chunk.Source, at, n int64) bool {
	var buf []byte
	for limit := at + n; at < limit; {
		start, end, err := src.NextData(at)
		if err != nil || start >= limit {
			return err == nil
		}
		length := min(min(end, limit)-start, int64(len(zeros)))
		if length <= 0 { // the source is shorter
			return false
		}
		buf = slices.Grow(buf[:0], int(length))[:length]
		if read, _ := src.ReadAt(buf, start); !bytes.Equal(buf[:read], zeros[:length]) {
			return false
		}
		at = start + length
	}
	return true
}
