package image

import (
	"io"
	"math"

	"loggia/diskformat"
)

// grow extends a disk with a hole to the capacity that its OVF descriptor declares. It never shrinks a disk.
func (l *loader) grow(disk diskformat.Disk, capacity float64) (diskformat.Disk, error) {
	capacity = math.Ceil(capacity/diskformat.SectorSize) * diskformat.SectorSize
	switch {
	case capacity <= float64(disk.Size()):
		return disk, nil
	case capacity > float64(l.o.MaxSize):
		return nil, refuse(diskformat.ErrTooLarge, "ovf:capacity is %.0f bytes and the limit is %d; "+
			"extract the disk from the OVA to publish it with its own size", capacity, l.o.MaxSize)
	}
	return grownDisk{disk, int64(capacity)}, nil
}

// grownDisk is a disk followed by a hole.
type grownDisk struct {
	diskformat.Disk
	size int64
}

func (d grownDisk) Size() int64 { return d.size }

func (d grownDisk) ReadAt(p []byte, off int64) (int, error) {
	stored := 0
	if off < d.Disk.Size() {
		want := int(min(int64(len(p)), d.Disk.Size()-off))
		var err error
		if stored, err = d.Disk.ReadAt(p[:want], off); stored < want {
			return stored, err
		}
	}
	n := int(min(int64(len(p)), max(d.size-off, 0)))
	clear(p[stored:n])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (d grownDisk) NextData(off int64) (start, end int64, err error) {
	if off < d.Disk.Size() {
		if start, end, err = d.Disk.NextData(off); err != nil || start < d.Disk.Size() {
			return start, end, err
		}
	}
	return d.size, d.size, nil
}
