package image

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
	"sync"

	"loggia/diskformat"
	"loggia/internal/hostfs"
)

const (
	// holeBlock is the granularity of holes in a scratch file. It matches the hole granularity of disks.
	holeBlock = 64 << 10
	// batch is how many bytes are written at once.
	batch = 4 * holeBlock
	// filePage is the least space that a write can allocate.
	filePage = 4 << 10
	// spaceCheckBytes is how much is written between two checks of the free space.
	spaceCheckBytes = 4 << 20
)

var (
	zeros   [holeBlock]byte
	batches = sync.Pool{New: func() any { return new([batch]byte) }}
)

// To stop archive bombs, an input may expand to at most expansionFloor plus expansionRatio times its size. One layer of
// xz, gzip, lz4 or zstd stays below the ratio even for an empty disk (zstd reaches 32,768).
const (
	expansionFloor = 1 << 30
	expansionRatio = 40_000
)

func expansionLimit(size int64) int64 {
	return expansionFloor + min(size, math.MaxInt64/2/expansionRatio)*expansionRatio
}

// spend charges n bytes that are decompressed or hashed to the budget, and fails if it is exhausted.
func (l *loader) spend(n int64) error {
	if n > l.budget {
		return refuse(diskformat.ErrTooLarge, "the file expands to more than %d times its size, like an archive bomb; "+
			"if you trust it, unpack it first", expansionRatio)
	}
	l.budget -= n
	return nil
}

func (l *loader) checkUnpackedSize(size int64) error {
	if size > l.o.MaxFile {
		return fmt.Errorf("it unpacks to more than %d bytes: %w", l.o.MaxFile, diskformat.ErrTooLarge)
	}
	return nil
}

// scratch is an unlinked sparse file.
type scratch struct {
	file      *os.File
	size      int64
	allocated int64
}

func (s *scratch) source() diskformat.Source { return diskformat.FileSource(s.file, s.size) }

// release frees the space of a scratch file that is no longer read. Image.Close frees it otherwise.
func (l *loader) release(s *scratch) {
	if s.file.Truncate(0) == nil {
		l.scratchUsed -= s.allocated
	}
}

// spool copies r to a new scratch file.
func (l *loader) spool(r io.Reader) (*scratch, error) {
	s, err := l.newScratch()
	if err == nil {
		err = l.copyAt(s, 0, r)
	}
	if err != nil {
		return nil, err
	}
	return s, s.finish()
}

func (l *loader) newScratch() (*scratch, error) {
	f, err := hostfs.CreateUnlinked(l.o.TempDir, ".loggia-unpacked-")
	if err != nil {
		return nil, fmt.Errorf("create scratch file: %w", err)
	}
	l.image.files = append(l.image.files, f)
	hostfs.MakeSparse(f)
	return &scratch{file: f}, nil
}

// finish extends the file over a hole at its end.
func (s *scratch) finish() error { return scratchError(s.file.Truncate(s.size)) }

// copyAt copies r to an offset of s. Calls for different parts of s may be concurrent.
func (l *loader) copyAt(s *scratch, at int64, r io.Reader) error {
	buf := batches.Get().(*[batch]byte)
	defer batches.Put(buf)
	for {
		length := cmp.Or(-at&(holeBlock-1), batch) // a short first batch aligns the holes
		n, readErr := fill(r, buf[:length])
		if readErr != nil && readErr != io.EOF {
			return readErr
		}
		if err := l.writeAt(s, buf[:n], at); err != nil || readErr == io.EOF {
			return scratchError(err)
		}
		at += int64(n)
	}
}

func scratchError(err error) error {
	if hostfs.IsFull(err) {
		return fmt.Errorf("%w: %w", ErrNoRoom, err)
	}
	return err
}

// fill is like io.ReadFull, but returns r's own error, so a clean end differs from a truncated stream.
func fill(r io.Reader, buf []byte) (n int, err error) {
	for n < len(buf) && err == nil {
		var got int
		got, err = r.Read(buf[n:])
		n += got
	}
	return n, err
}

// writeAt writes b to s and leaves holes for its zeros.
func (l *loader) writeAt(s *scratch, b []byte, at int64) error {
	defer l.o.Space.MakeRoom(l.o.TempDir, int64(len(b)))()
	for len(b) > 0 {
		n, hole := nextRun(b)
		err := l.charge(s, at, at+int64(n), hole)
		if err == nil && !hole {
			_, err = s.file.WriteAt(b[:n], at)
		}
		if err != nil {
			return err
		}
		b = b[n:]
		at += int64(n)
	}
	return nil
}

// charge counts a range of s against all limits, before it is written.
func (l *loader) charge(s *scratch, start, end int64, hole bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.size = max(s.size, end)
	if err := cmp.Or(l.checkUnpackedSize(end), l.spend(end-start)); err != nil || hole {
		return err
	}

	n := end - start
	if start > 0 { // each of many tiny xz blocks can allocate a page
		n = max(n, filePage)
	}
	s.allocated += n
	l.scratchUsed += n
	if l.o.Room > 0 && l.scratchUsed > l.o.Room {
		return fmt.Errorf("%w: it needs more than %d bytes", ErrNoRoom, l.o.Room)
	}

	l.unchecked += n
	if l.o.KeepFree == 0 || l.unchecked < spaceCheckBytes {
		return nil
	}
	space, err := l.o.Space.Available(cmp.Or(l.o.TempDir, os.TempDir()))
	if err == nil && space.Free < l.o.KeepFree {
		return fmt.Errorf("%w: %d bytes are left, and %d must stay free", ErrNoRoom, space.Free, l.o.KeepFree)
	}
	l.unchecked = 0
	return err
}

// nextRun returns the length of the run of holes or of data at the start of b, and which of the two it is.
func nextRun(b []byte) (n int, hole bool) {
	hole = isHole(b)
	for n < len(b) && isHole(b[n:]) == hole {
		n += min(holeBlock, len(b)-n)
	}
	return n, hole
}

// isHole reports whether the first block of b is all zeros.
func isHole(b []byte) bool {
	b = b[:min(len(b), holeBlock)]
	return bytes.Equal(b, zeros[:len(b)])
}
