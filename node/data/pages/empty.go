package pages

import (
	"io"

	"loggia/diskformat"
)

// emptyDisk is a disk of that many zero bytes.
type emptyDisk int64

func (d emptyDisk) Size() int64               { return int64(d) }
func (d emptyDisk) Format() diskformat.Format { return diskformat.Raw }
func (d emptyDisk) Close() error              { return nil }

func (d emptyDisk) NextData(int64) (start, end int64, err error) { return d.Size(), d.Size(), nil }

func (d emptyDisk) ReadAt(p []byte, off int64) (int, error) {
	clear(p)
	if left := max(d.Size()-off, 0); left < int64(len(p)) {
		return int(left), io.EOF
	}
	return len(p), nil
}
