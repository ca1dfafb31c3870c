package image

import (
	"cmp"
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"math"
	"sync"

	"loggia/diskformat"
	"loggia/internal/checksum"
	"loggia/internal/remedy"
	"loggia/transfer/codec"
	"loggia/transfer/codec/stream"
)

const (
	maxCompressions = 2        // nested layers
	maxArchives     = 2        // nested archives, such as an OVA in a zip
	headSize        = 68 << 10 // bytes that identify a file; the btrfs superblock is at 64 KiB
)

type loader struct {
	o           Options
	image       Image
	done, total int64 // for Options.Progress

	mu          sync.Mutex // guards the following, and the sizes of a scratch file, while workers write to it
	scratchUsed int64
	unchecked   int64 // bytes written since the free space was checked
	budget      int64 // bytes that may still be decompressed or hashed; see expansionLimit
}

// file is the input, or a file found inside it.
type file struct {
	diskformat.Source
	name    string
	member  string                                       // name in the innermost archive
	wanted  string                                       // Options.Member, until it is found
	sibling func(name string) (diskformat.Source, error) // opens a VMDK extent; nil if there can be none
	// Set if the file has a scratch file to itself, which can be freed after decompression.
	scratch *scratch

	capacity               float64 // see member.capacity
	compressions, archives int     // layers around the file
}

func newLoader(o Options) *loader {
	o.MaxSize = cmp.Or(o.MaxSize, diskformat.DefaultMaxSize)
	o.MaxFile = cmp.Or(o.MaxFile, o.MaxSize+o.MaxSize/16+512<<20) // allows for tables and bitmaps
	return &loader{o: o, budget: math.MaxInt64}
}

func (l *loader) diskOptions() diskformat.Options {
	return diskformat.Options{Format: l.o.Format, MaxSize: l.o.MaxSize, Zstd: l.o.Zstd, Deflate: codec.Deflate{}}
}

func (l *loader) warn(format string, args ...any) {
	l.image.Warnings = append(l.image.Warnings, fmt.Sprintf(format, args...))
}

// add unpacks f and adds its disks to the image.
func (l *loader) add(ctx context.Context, f file) error {
	if f.Size() <= 0 {
		return diskformat.ErrEmpty
	}
	head, err := readAt(f, 0, min(headSize, f.Size()))
	if err != nil {
		return err
	}

	unpack := !l.o.AsIs || f.wanted != ""
	if kind := stream.Detect(head); unpack && kind != stream.None {
		return l.addCompressed(ctx, f, kind)
	}

	format, err := diskformat.Detect(f)
	if err != nil {
		return err
	}
	if unpack && isArchive(head) && format != diskformat.VHD { // a fixed VHD starts with guest data
		return l.addArchive(ctx, f, head)
	}
	if f.wanted != "" {
		return refuse(diskformat.ErrFormat, "%s %q: the file is not a tar or zip archive", remedy.Member, f.wanted)
	}

	disk, err := l.openDisk(f, head, format)
	if err != nil {
		return err
	}
	if disk, err = l.grow(disk, f.capacity); err != nil {
		return err
	}

	l.image.Disks = append(l.image.Disks, Disk{disk, f.member})
	l.image.Unpacked = f.compressions+f.archives > 0
	return nil
}

func (l *loader) openDisk(f file, head []byte, format diskformat.Format) (diskformat.Disk, error) {
	switch {
	case f.sibling != nil && diskformat.IsVMDKDescriptor(head):
		descriptor, err := diskformat.ParseVMDKDescriptor(f)
		if err != nil {
			return nil, err
		}
		return descriptor.Open(f.sibling, l.diskOptions())
	case format != diskformat.Raw && format.Readable():
		return diskformat.New(f.Source, l.diskOptions())
	}
	return l.openRaw(f, head, format)
}

func (l *loader) addCompressed(ctx context.Context, f file, kind stream.Kind) error {
	f.compressions++
	if f.compressions > maxCompressions {
		return refuse(diskformat.ErrFormat, "more than %d layers of compression; decompress the file first", maxCompressions)
	}
	s, err := l.decompress(ctx, f, kind)
	if err != nil {
		return fmt.Errorf("unpack %s: %w", kind, codecError(err))
	}
	if f.scratch != nil {
		l.release(f.scratch)
	}
	if f.archives == 0 {
		l.image.Decompressed = true
	}
	f.Source = s.source()
	f.scratch = s
	if err := l.add(ctx, f); err != nil {
		return fmt.Errorf("in %s: %w", kind, err)
	}
	return nil
}

func (l *loader) decompress(ctx context.Context, src diskformat.Source, kind stream.Kind) (*scratch, error) {
	if err := l.spend(src.Size()); err != nil { // a sparse tar member can be terabytes of padding
		return nil, err
	}
	r, err := stream.NewReader(kind, l.track(ctx, sequential(src), src.Size()))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if kind == stream.XZ {
		return l.spoolBlocks(ctx, r)
	}
	return l.spool(&watchedReader{ctx: ctx, r: r})
}

// hashes includes SHA-1 for the manifests of older OVAs.
var hashes = map[string]func() hash.Hash{"sha1": sha1.New, "sha256": sha256.New, "sha512": sha512.New}

func (l *loader) verify(ctx context.Context, src diskformat.Source, want checksum.Sum) error {
	if err := l.spend(src.Size()); err != nil {
		return err
	}
	h := hashes[want.Algorithm]()
	if _, err := io.Copy(h, l.track(ctx, sequential(src), src.Size())); err != nil {
		return err
	}
	if got := hex.EncodeToString(h.Sum(nil)); got != want.Hex {
		return fmt.Errorf("%w: %s is %s, expected %s; download the file again", ErrChecksum, want.Algorithm, got, want.Hex)
	}
	return nil
}

// track wraps r to report the progress of reading size bytes. A size of 0 means unknown.
func (l *loader) track(ctx context.Context, r io.Reader, size int64) io.Reader {
	l.total = l.done + size
	return &watchedReader{
		ctx: ctx,
		r:   r,
		count: func(n int) {
			l.done += int64(n)
			if l.o.Progress != nil {
				l.o.Progress(l.done, l.total)
			}
		},
	}
}

// watchedReader fails once ctx ends. If count is set, it is called with the size of every read.
type watchedReader struct {
	ctx   context.Context
	r     io.Reader
	count func(n int)
}

func (w *watchedReader) Read(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := w.r.Read(p)
	if w.count != nil {
		w.count(n)
	}
	return n, err
}

func sequential(src diskformat.Source) io.Reader { return io.NewSectionReader(src, 0, src.Size()) }

// readAt returns the n bytes at off, or ErrTruncated. It allocates n bytes, so the caller must limit an untrusted n.
func readAt(src diskformat.Source, off, n int64) ([]byte, error) {
	if off > src.Size()-n {
		return nil, errTruncated("its content", off+n, src.Size())
	}
	b := make([]byte, n)
	if got, err := src.ReadAt(b, off); got < len(b) {
		return nil, fmt.Errorf("read image at %d: %w", off, cmp.Or(err, io.ErrNoProgress))
	}
	return b, nil
}

func errTruncated(what string, need, have int64) error {
	return refuse(diskformat.ErrTruncated, "the file is truncated: it has %d bytes, but %s needs %d; download it again",
		have, what, need)
}
