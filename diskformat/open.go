package diskformat

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// DefaultMaxSize is the default of Options.MaxSize: 32 TiB, which is the largest managed disk (32,767 GiB) rounded up.
const DefaultMaxSize = 32 << 40

// Options specifies what the caller expects of an image.
type Options struct {
	// Format is the required format. Auto accepts any supported format.
	Format Format
	// MaxSize of the guest's disk in bytes; 0 means DefaultMaxSize.
	MaxSize int64
	// Zstd decompresses zstd clusters in qcow2 images. If it is nil, such images are rejected.
	Zstd Decompressor
	// Deflate decompresses the other compressed clusters of qcow2 images, and the grains of VMDKs. Optional.
	Deflate Deflate
}

func (o Options) withDefaults() Options {
	if o.MaxSize == 0 {
		o.MaxSize = DefaultMaxSize
	}
	if o.Deflate == nil {
		o.Deflate = standardDeflate{}
	}
	return o
}

// Decompressor decompresses one complete frame per call. It must be safe for concurrent use.
type Decompressor interface {
	// Decompress appends the decompressed src to dst and returns the result. It fails if the output exceeds the spare
	// capacity of dst.
	Decompress(dst, src []byte) ([]byte, error)
}

// Source is the bytes of an image file. It must be safe for concurrent use.
type Source interface {
	io.ReaderAt
	// Size is the length of the file in bytes.
	Size() int64
}

// Open opens the image at path, which must be a regular file or a block device, and validates all its headers and
// tables. It writes nothing and opens no other file. To detect concurrent changes, call Watch first.
func Open(path string, o Options) (Disk, error) {
	f, err := openFile(path)
	if err != nil {
		return nil, fmt.Errorf("open image %s: %w", path, err)
	}
	d, err := New(f, o)
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("open image %s: %w", path, err)
	}
	return &fileDisk{Disk: d, file: f}, nil
}

// FromFile is like Open, for an open file. It takes ownership of f, even on error.
func FromFile(f *os.File, o Options) (Disk, error) {
	opened, err := newFile(f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	d, err := New(opened, o)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &fileDisk{Disk: d, file: opened}, nil
}

// New is like Open, for any Source. Closing the Disk leaves r open.
func New(r Source, o Options) (Disk, error) {
	o = o.withDefaults()
	if r.Size() <= 0 {
		return nil, ErrEmpty
	}
	found, err := detect(r, o.Format)
	if err != nil {
		return nil, err
	}
	switch found {
	case QCOW2:
		return openQCOW2(r, o)
	case VHD:
		return openVHD(r, o)
	case VHDX:
		return openVHDX(r, o)
	case VMDK:
		return openVMDK(r, o)
	case VDI:
		return openVDI(r, o)
	default:
		return openRaw(r, o)
	}
}

// checkSize validates the size of a guest disk. what names the header field that it came from.
func checkSize(what string, size int64, o Options) error {
	switch {
	case size == 0:
		return refuse(ErrEmpty, "%s 0", what)
	case size < 0 || size > o.MaxSize:
		return refuse(ErrTooLarge, "%s %d: must be at most %d", what, uint64(size), o.MaxSize)
	case size%SectorSize != 0:
		return refuse(ErrUnaligned, "%s %d", what, size)
	}
	return nil
}

// refuse returns an error that wraps kind. The message should name the field and the rule.
func refuse(kind error, format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), kind)
}

// readFull fills p from offset off of the image file. It returns ErrTruncated if the file is too short.
func readFull(src Source, p []byte, off int64) error {
	n, err := src.ReadAt(p, off)
	switch {
	case n == len(p):
		return nil
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		return refuse(ErrTruncated, "file offset %d: %d of %d bytes could be read", off, n, len(p))
	case err == nil:
		return fmt.Errorf("read image at %d: %w", off, io.ErrNoProgress)
	default:
		return fmt.Errorf("read image at %d: %w", off, err)
	}
}
