package image

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"os"

	"loggia/diskformat"
	"loggia/internal/hostfs"
)

const (
	// holeBlock is the granularity of holes in a scratch file. It matches the hole granularity of disks.
	holeBlock = 64 << 10
	// batch is how many bytes are written at once.
	batch = 16 * holeBlock
)

var zeros [holeBlock]byte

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
	f, err := hostfs.CreateUnlinked(l.o.TempDir, ".loggia-unpacked-")
	if err != nil {
		return nil, fmt.Errorf("create scratch file: %w", err)
	}
	l.image.files = append(l.image.files, f)
	hostfs.MakeSparse(f)
	s := &scratch{file: f}
	buf := make([]byte, batch)
	for {
		n, readErr := fill(r, buf)
		if readErr != nil && readErr != io.EOF {
			return nil, readErr
		}
		if err := l.appendTo(s, buf[:n]); err != nil {
			return nil, scratchError(err)
		}
		if readErr == io.EOF {
			return s, scratchError(f.Truncate(s.size))
		}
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

// appendTo appends b to s and leaves holes for its zeros.
func (l *loader) appendTo(s *scratch, b []byte) error {
	if err := l.checkUnpackedSize(s.size + int64(len(b))); err != nil {
		return err
	}
	if err := l.spend(int64(len(b))); err != nil {
		return err
	}
	for len(b) > 0 {
		n, hole := nextRun(b)
		if !hole {
			s.allocated += int64(n)
			l.scratchUsed += int64(n)
			if l.o.Room > 0 && l.scratchUsed > l.o.Room {
				return fmt.Errorf("%w: it needs more than %d bytes", ErrNoRoom, l.o.Room)
			}
			if _, err := s.file.WriteAt(b[:n], s.size); err != nil {
				return err
			}
		}
		b = b[n:]
		s.size = s.size + int64(n)
	}
	return nil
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
