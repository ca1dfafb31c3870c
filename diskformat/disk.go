// Package diskformat reads disk images (raw, qcow2, VHD, VHDX, VMDK) as sparse guest bytes.
package diskformat

import (
	"errors"
	"io"
)

// SectorSize is the unit every disk's size is a multiple of, in bytes.
const SectorSize = 512

// Disk is the guest bytes of one virtual disk. ReadAt never reads beyond Size and is safe for concurrent use.
// Unallocated ranges read as zeros.
type Disk interface {
	io.ReaderAt
	// Size is the length of the guest's disk in bytes, a multiple of SectorSize.
	Size() int64
	// NextData returns the first range at or after off that may contain data. Everything between off and start reads as
	// zeros, so callers can skip it. The returned range may contain zeros too. At the end of the disk, start and end
	// equal Size. A long range may be returned in parts, to limit the work per call.
	NextData(off int64) (start, end int64, err error)
	// Format returns the image's file format.
	Format() Format
	io.Closer
}

// Format is a disk image file format.
type Format string

// The formats. Auto asks Open to detect one.
const (
	Auto  Format = ""
	Raw   Format = "raw"
	QCOW2 Format = "qcow2"
	VHD   Format = "vhd"
	VHDX  Format = "vhdx"
	VMDK  Format = "vmdk"
	VDI   Format = "vdi"
)

// The reasons for refusing an image. Errors of Open and ReadAt wrap one of these or an I/O error.
var (
	ErrEmpty        = errors.New("image is empty")
	ErrNotRegular   = errors.New("image is not a regular file or block device")
	ErrUnaligned    = errors.New("disk size is not a multiple of 512 bytes")
	ErrFormat       = errors.New("image format")                  // unknown, or different from the declared format
	ErrTruncated    = errors.New("image is truncated")            // bytes that the image points to are missing
	ErrInconsistent = errors.New("image is inconsistent")         // header or table fields that contradict each other
	ErrExternal     = errors.New("image depends on another file") // backing file, data file, parent
	ErrEncrypted    = errors.New("image is encrypted")
	ErrUnsupported  = errors.New("image uses an unsupported feature")
	ErrTooLarge     = errors.New("disk is too large")
	ErrChanged      = errors.New("image changed while it was read")
)
