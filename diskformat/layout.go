package diskformat

import (
	"fmt"
	"io"
	"time"
)

// Layout maps guest offsets to file offsets, so that an image can be written while its data arrives. It depends only on
// the disk's size and data ranges, so a resumed download computes the same offsets. Calls of Add must not overlap, but
// Place may be called concurrently with them.
type Layout interface {
	// Name identifies the layout.
	Name() string
	// Unit is the allocation unit in bytes, a power of two.
	Unit() int64
	// Add declares that the n guest bytes at offset at contain data. Offsets must be ascending. Repeating the whole
	// sequence of calls has no effect.
	Add(at, n int64) error
	// Place returns the file offset for a guest offset, and the number of contiguous guest bytes from there. If ok is
	// false, those n bytes were not added and read as zeros.
	Place(at int64) (off, n int64, ok bool)
	// Finish writes the metadata and returns the file's length. Call it after the last Add.
	Finish(w io.WriterAt) (int64, error)
}

// Output is a format in which a disk can be written.
type Output string

// The outputs.
const (
	OutputRaw        Output = "raw"
	OutputQCOW2      Output = "qcow2"
	OutputVHD        Output = "vhd" // fixed, as Azure requires
	OutputVHDDynamic Output = "vhd-dynamic"
	OutputVHDX       Output = "vhdx"
	OutputVMDK       Output = "vmdk" // stream-optimized; written by PackVMDK, it has no Layout
)

// NewLayout returns the layout for a disk of size bytes, or nil for a raw disk. id and made are the ID and creation
// time recorded in the image.
func NewLayout(o Output, size int64, id [16]byte, made time.Time) (Layout, error) {
	switch o {
	case OutputRaw:
		return nil, nil
	case OutputQCOW2:
		return newQCOW2Layout(size)
	case OutputVHD:
		return newFixedLayout(size, id, made)
	case OutputVHDDynamic:
		return newVHDLayout(size, id, made)
	case OutputVHDX:
		return newVHDXLayout(size, id)
	}
	return nil, fmt.Errorf("%w: output %q: must be raw, qcow2, vhd, vhd-dynamic or vhdx", ErrFormat, string(o))
}

// fixedLayout is a raw disk followed by a footer.
type fixedLayout struct {
	size   int64
	footer []byte
}

func newFixedLayout(size int64, id [16]byte, made time.Time) (Layout, error) {
	footer, err := newVHDFooter(size, id, made)
	if err != nil {
		return nil, err
	}
	return &fixedLayout{size, footer}, nil
}

func (l *fixedLayout) Name() string           { return string(OutputVHD) }
func (l *fixedLayout) Unit() int64            { return SectorSize }
func (l *fixedLayout) Add(int64, int64) error { return nil }

func (l *fixedLayout) Place(at int64) (off, n int64, ok bool) { return at, l.size - at, true }

func (l *fixedLayout) Finish(w io.WriterAt) (int64, error) {
	if _, err := w.WriteAt(l.footer, l.size); err != nil {
		return 0, err
	}
	return l.size + SectorSize, nil
}
