package uncached

import (
	"errors"
	"io"
	"os"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// alignment suits direct I/O on devices with sectors of up to 4 KiB.
	alignment = 4 << 10
	// blockSize is the largest read from the disk. The kernel does not read ahead for direct I/O.
	blockSize = 1 << 20
)

var blocks = sync.Pool{New: func() any {
	b := make([]byte, blockSize+alignment)
	skip := -uintptr(unsafe.Pointer(&b[0])) % alignment
	return (*[blockSize]byte)(b[skip:])
}}

// directFile reads aligned blocks, and keeps the last one for the next call.
type directFile struct {
	f      *os.File
	end    int64
	direct bool // O_DIRECT is set

	buf   *[blockSize]byte // nil after Close
	block []byte           // the part of buf that was read
	start int64            // offset of block in the file
}

// Wrap returns a File that reads f with direct I/O, which leaves the page cache intact for other readers. If the file
// system refuses direct I/O, or may serve it from the cache anyway, Wrap asks the kernel to drop the file's cached
// pages. The File reads ahead no further than the offset end, and is not safe for concurrent use. Closing it closes f.
func Wrap(f *os.File, end int64) File {
	d := &directFile{f: f, end: end, direct: true, buf: blocks.Get().(*[blockSize]byte)}
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_DIRECT); err != nil {
		d.evict()
	} else if d.acceptsUnalignedRead() {
		d.dropPages()
	}
	return d
}

// acceptsUnalignedRead reports whether the file system may serve direct reads from the page cache, as ext4 does with
// data=journal. A device cannot transfer a single byte, so a file system that really bypasses the cache refuses that read.
func (d *directFile) acceptsUnalignedRead() bool {
	_, err := unix.Pread(int(d.f.Fd()), d.buf[:1], 0)
	return !errors.Is(err, unix.EINVAL)
}

// evict gives up direct I/O, and drops the cached pages instead.
func (d *directFile) evict() {
	d.direct = false
	_, _ = unix.FcntlInt(d.f.Fd(), unix.F_SETFL, 0)
	d.dropPages()
}

// dropPages drops the file from the page cache. It drops the whole file, because the kernel keeps a large page that a
// range covers only in part. The kernel also keeps a page that has so far been written only to the journal, so
// dropPages first writes all pages back to the file. Errors are ignored, because there is no other way to drop the pages.
func (d *directFile) dropPages() {
	_ = unix.SyncFileRange(int(d.f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	_ = unix.Fadvise(int(d.f.Fd()), 0, 0, unix.FADV_DONTNEED)
}

func (d *directFile) ReadAt(p []byte, off int64) (int, error) {
	if d.buf == nil {
		return 0, os.ErrClosed
	}
	n := 0
	for n < len(p) {
		at := off + int64(n)
		if !d.has(at) {
			if err := d.load(at, max(d.end, off+int64(len(p)))); err != nil {
				return n, err
			}
		}
		if !d.has(at) {
			return n, io.EOF
		}
		n += copy(p[n:], d.block[at-d.start:])
	}
	return n, nil
}

func (d *directFile) has(at int64) bool { return d.start <= at && at < d.start+int64(len(d.block)) }

// load reads a block that starts at or just before the offset at. It avoids os.File.ReadAt, which follows a short read
// at the end of the file with an unaligned one.
func (d *directFile) load(at, end int64) error {
	d.start = at - at%alignment
	d.block = nil
	size := min(blockSize, (end-d.start+alignment-1)/alignment*alignment)
	for {
		n, err := unix.Pread(int(d.f.Fd()), d.buf[:size], d.start)
		switch {
		case err == nil:
			d.block = d.buf[:n]
			return nil
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EINVAL) && d.direct: // the device needs a larger alignment
			d.evict()
		default:
			return &os.PathError{Op: "read", Path: d.f.Name(), Err: err}
		}
	}
}

func (d *directFile) Close() error {
	if d.buf != nil {
		blocks.Put(d.buf)
		d.buf = nil
		d.block = nil
	}
	return d.f.Close()
}
