package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"

	"loggia/diskformat"
	"loggia/internal/budget"
	"loggia/internal/checksum"
	"loggia/internal/diskspace"
	"loggia/transfer/buffer"
)

// Options control how an image is read.
type Options struct {
	// Format is the required format of the disk, after unpacking. Auto detects it.
	Format diskformat.Format
	// MaxSize limits the guest's disk, in bytes; 0 means diskformat.DefaultMaxSize.
	MaxSize int64
	// MaxFile limits an unpacked file, in bytes; 0 means the largest file that a disk of MaxSize can need.
	MaxFile int64
	// AsIs turns off unpacking and the checks for files that are not a complete disk. Disk formats are
	// still decoded. With Member it applies to that member.
	AsIs bool
	// Member selects a file in an archive.
	Member string
	// Checksum is "sha256:HEX" or "sha512:HEX" of the input before unpacking, or empty.
	Checksum string
	// Name is the input's file name, if it is not opened by path. It never decides the format.
	Name string
	// Zstd decompresses qcow2 clusters of that compression type.
	Zstd diskformat.Decompressor
	// TempDir is the directory for scratch files; "" is the system's.
	TempDir string
	// Room limits the scratch space in bytes; 0 means no limit. Runs of zeros take no space.
	Room int64
	// KeepFree stops unpacking with ErrNoRoom when the file system of TempDir has fewer free bytes, whoever took them.
	KeepFree int64
	// Space lets scratch files use the space of a node's disk cache. It may be nil.
	Space *diskspace.Meter
	// Workers is how many blocks of an xz file are unpacked at once; 0 takes it from Budget.
	Workers int
	// Budget provides the cores and the memory for those workers; nil assumes that the process has no other transfer.
	Budget *budget.Budget
	// Spare, if set, provides the memory instead. Unpacking leaves half of it for other work.
	Spare *buffer.Spare
	// Progress reports the bytes read for checksums and unpacking. total grows with each further pass,
	// and is 0 while a stream is read.
	Progress func(done, total int64)
}

var (
	// ErrNoRoom is returned when unpacking needs more than Options.Room.
	ErrNoRoom = errors.New("not enough scratch space to unpack the image")
	// ErrChecksum is returned when a file does not match Options.Checksum or an OVA's manifest.
	ErrChecksum = errors.New("checksum mismatch")
)

// Image is the disks found in one input.
type Image struct {
	// Disks has one entry, except for an OVA: then the OS disk is followed by the data disks.
	Disks []Disk
	// Warnings are for the user.
	Warnings []string
	// Unpacked reports whether the input was compressed or an archive.
	Unpacked bool
	// Decompressed reports whether the input as a whole was compressed, so that the disks no longer read it.
	Decompressed bool
	// Guards detect changes to the local files that were opened: the input first, then any VMDK extents.
	Guards []*diskformat.Guard
	// Descriptor is the text of an OVA's OVF descriptor, or nil.
	Descriptor []byte

	files []io.Closer
}

// Disk is one disk of an Image. It is readable until the Image is closed.
type Disk struct {
	diskformat.Disk
	Member string // its name in the archive, if any
}

// Close closes all files and frees the scratch space. Further calls do nothing.
func (img *Image) Close() (err error) {
	for _, f := range img.files {
		err = errors.Join(err, f.Close())
	}
	img.files = nil
	return err
}

// RequireSingle returns an error that lists the disks if there is more than one.
func (img *Image) RequireSingle() error {
	if len(img.Disks) == 1 {
		return nil
	}
	var names []string
	for _, d := range img.Disks {
		names = append(names, d.Member)
	}
	return errSeveralDisks(names)
}

// Load reads the image at path, a regular file or a block device. It is the only function that opens
// other local files: the extents next to a VMDK descriptor. Invalid input gives one of diskformat's
// errors or ErrChecksum. Canceling ctx stops unpacking.
func Load(ctx context.Context, path string, o Options) (*Image, error) {
	img, err := load(ctx, o, func(l *loader) (file, error) {
		src, err := l.openLocal(path)
		sibling := func(name string) (diskformat.Source, error) { return l.openExtent(path, name) }
		return file{Source: src, name: filepath.Base(path), sibling: sibling}, err
	})
	if err != nil {
		return nil, fmt.Errorf("open image %s: %w", path, err)
	}
	return img, nil
}

// LoadSource is Load for any random-access input. Closing the Image leaves src open.
//
// If src has a method DataRanges() iter.Seq2[int64, int64], it must yield the start and end of the parts that may hold
// data, in order. The rest counts as zeros and is not read.
func LoadSource(ctx context.Context, src diskformat.Source, o Options) (*Image, error) {
	return load(ctx, o, func(*loader) (file, error) { return file{Source: withHoles(src), name: o.Name}, nil })
}

func withHoles(src diskformat.Source) diskformat.Source {
	sparse, ok := src.(interface {
		DataRanges() iter.Seq2[int64, int64]
	})
	if !ok {
		return src
	}
	var pieces []diskformat.Piece
	for start, end := range sparse.DataRanges() {
		pieces = append(pieces, diskformat.Piece{At: start, Length: end - start, Source: src, Offset: start})
	}
	return diskformat.Assemble(src.Size(), pieces...)
}

// LoadStream is Load for a pipe. It copies r to a scratch file first.
func LoadStream(ctx context.Context, r io.Reader, o Options) (*Image, error) {
	return load(ctx, o, func(l *loader) (file, error) {
		s, err := l.spool(l.track(ctx, r, 0))
		if err != nil {
			return file{}, err
		}
		return file{Source: s.source(), name: o.Name, scratch: s}, nil
	})
}

// Open is Load for an image with one disk. It discards warnings.
func Open(ctx context.Context, path string, o Options) (diskformat.Disk, error) {
	return single(Load(ctx, path, o))
}

// New is LoadSource for an image with one disk. It discards warnings.
func New(ctx context.Context, src diskformat.Source, o Options) (diskformat.Disk, error) {
	return single(LoadSource(ctx, src, o))
}

func single(img *Image, err error) (diskformat.Disk, error) {
	if err != nil {
		return nil, err
	}
	if err := img.RequireSingle(); err != nil {
		return nil, errors.Join(err, img.Close())
	}
	return owningDisk{img.Disks[0].Disk, img}, nil
}

type owningDisk struct {
	diskformat.Disk
	image *Image
}

func (d owningDisk) Close() error { return d.image.Close() }

func load(ctx context.Context, o Options, open func(*loader) (file, error)) (_ *Image, err error) {
	var want checksum.Sum
	if o.Checksum != "" {
		if want, err = checksum.Parse(o.Checksum); err != nil {
			return nil, refuse(diskformat.ErrFormat, "checksum %v", err)
		}
	}
	l := newLoader(o)
	f, err := open(l)
	if err == nil && o.Checksum != "" {
		err = l.verify(ctx, f.Source, want)
	}
	if err == nil {
		f.wanted, l.budget = o.Member, expansionLimit(f.Size())
		err = l.add(ctx, f)
	}
	if err != nil {
		return nil, errors.Join(err, l.image.Close())
	}
	return &l.image, nil
}

func (l *loader) openLocal(path string) (diskformat.Source, error) {
	guard, err := diskformat.Watch(path)
	if err != nil {
		return nil, errors.Unwrap(err) // the caller adds the path
	}
	src, err := diskformat.OpenSource(path)
	if err != nil {
		return nil, err
	}
	l.image.Guards = append(l.image.Guards, guard)
	l.image.files = append(l.image.files, src)
	return src, nil
}

// openExtent opens a regular file next to a descriptor. A symbolic link or a device could make a
// downloaded descriptor publish unrelated data.
func (l *loader) openExtent(descriptor, name string) (diskformat.Source, error) {
	descriptor, err := filepath.EvalSymlinks(descriptor)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(filepath.Dir(descriptor), name)
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, refuse(diskformat.ErrExternal, "not found next to the descriptor")
	case err != nil:
		return nil, refuse(diskformat.ErrExternal, "%v", errors.Unwrap(err)) // omit the path, which is untrusted and unquoted
	case !info.Mode().IsRegular():
		return nil, refuse(diskformat.ErrExternal, "must be a regular file, not a link or device")
	}
	return l.openLocal(path)
}
