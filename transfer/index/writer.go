package index

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"

	"loggia/internal/digest"
	"loggia/internal/hostfs"
	"loggia/transfer/pack"
)

// DefaultSegment is the size in bytes at which a Writer starts a new segment. It indexes about 10 GiB of 32 KiB chunks.
const DefaultSegment = 16 << 20

// Writer builds segments from pack directories. It uses 16 bytes of memory per chunk of the current segment (6 MiB at
// DefaultSegment, 24 MiB at MaxSegment). Other data beyond spoolMemory goes to temporary files. It is not safe for
// concurrent use.
type Writer struct {
	dir   string
	limit int64

	head   header
	packs  []packRecord
	keys   []key
	frames spool
	chunks spool
	record []byte // reusable encoding buffer
	done   []File
}

// File is a finished segment in a local file named after its id.
type File struct {
	ID     digest.Digest
	Path   string
	Size   int64
	Chunks int
}

// key is a lookup entry before sorting.
type key struct {
	prefix uint64 // first eight bytes of the id, big-endian
	frame  uint32
}

// NewWriter returns a Writer that creates segments of at most limit bytes in dir. A limit of 0 means DefaultSegment. A
// pack that exceeds the limit by itself gets its own segment.
func NewWriter(dir string, limit int64) *Writer {
	if limit <= 0 {
		limit = DefaultSegment
	}
	return &Writer{dir: dir, limit: min(limit, MaxSegment), frames: spool{dir: dir}, chunks: spool{dir: dir}}
}

// Expect preallocates memory for the given number of chunks.
func (w *Writer) Expect(chunks int) {
	chunks = min(chunks, int(w.limit/(chunkSize+lookupSize)))
	w.keys = slices.Grow(w.keys, chunks)
	w.chunks.expect(chunks * chunkSize)
}

// Add indexes one pack. It returns ErrLimit or a file error.
func (w *Writer) Add(p Pack, dir *pack.Directory) error {
	grown := w.head
	grown.packs++
	grown.frames += uint32(len(dir.Frames))
	for i := range dir.Frames {
		grown.chunks += uint32(len(dir.Frames[i].Chunks))
	}
	if grown.size() > w.limit && w.head.packs > 0 {
		if err := w.seal(); err != nil {
			return err
		}
		return w.Add(p, dir)
	}
	if grown.size() > MaxSegment || p.Size < 0 || p.Size > pack.MaxObject {
		return fmt.Errorf("%w: pack of %d bytes, segment of %d", ErrLimit, p.Size, grown.size())
	}
	w.packs = append(w.packs, packRecord{Pack: p, first: w.head.frames, frames: uint32(len(dir.Frames))})
	for i := range dir.Frames {
		if err := w.addFrame(&dir.Frames[i]); err != nil {
			return err
		}
	}
	w.head.packs++
	return nil
}

func (w *Writer) addFrame(f *pack.Frame) error {
	rec := frameRecord{
		id:     f.ID,
		pack:   w.head.packs,
		offset: uint32(f.Offset),
		stored: f.Stored,
		plain:  f.Plain,
		first:  w.head.chunks,
		chunks: uint32(len(f.Chunks)),
	}
	w.record = rec.append(w.record[:0])
	if err := w.frames.write(w.record); err != nil {
		return err
	}
	b := w.record[:0]
	for _, ref := range f.Chunks {
		b = appendChunk(b, ref)
		w.keys = append(w.keys, key{binary.BigEndian.Uint64(ref.ID[:]), w.head.frames})
	}
	w.head.frames++
	w.head.chunks += uint32(len(f.Chunks))
	w.record = b
	return w.chunks.write(b)
}

// Finish completes the last segment and returns all segments. The caller owns the files. The Writer can be reused.
func (w *Writer) Finish() ([]File, error) {
	if w.head.packs > 0 {
		if err := w.seal(); err != nil {
			return nil, err
		}
	}
	done := w.done
	w.done = nil
	return done, nil
}

// Abort removes the temporary files and the segments that Finish has not returned.
func (w *Writer) Abort() {
	w.reset()
	for _, f := range w.done {
		os.Remove(f.Path)
	}
	w.done = nil
}

func (w *Writer) reset() {
	w.frames.reset()
	w.chunks.reset()
	w.head = header{}
	w.packs = nil
	w.keys = w.keys[:0]
}

// seal writes the segment to a temporary file, syncs it and renames it to its id.
func (w *Writer) seal() error {
	tmp, err := os.CreateTemp(w.dir, ".segment-*")
	if err != nil {
		return fmt.Errorf("write index segment: %w", err)
	}
	id, err := w.write(tmp)
	if err == nil {
		err = tmp.Sync()
	}
	if cerr := tmp.Close(); err == nil {
		err = cerr
	}
	path := filepath.Join(w.dir, id.String())
	if err == nil {
		err = os.Rename(tmp.Name(), path)
	}
	if err != nil {
		os.Remove(tmp.Name())
		return fmt.Errorf("write index segment: %w", err)
	}
	w.done = append(w.done, File{ID: id, Path: path, Size: w.head.size(), Chunks: int(w.head.chunks)})
	w.reset()
	return nil
}

func (w *Writer) write(f io.Writer) (digest.Digest, error) {
	slices.SortFunc(w.keys, func(a, b key) int {
		if c := cmp.Compare(a.prefix, b.prefix); c != 0 { // cmp.Or would always evaluate both comparisons
			return c
		}
		return cmp.Compare(a.frame, b.frame)
	})
	hash := sha256.New()
	out := bufio.NewWriterSize(io.MultiWriter(f, hash), 256<<10)
	out.Write(w.head.encode(w.fanout())) // Flush reports any write error
	for _, p := range w.packs {
		out.Write(p.append(nil))
	}
	for _, s := range []*spool{&w.frames, &w.chunks} {
		if err := s.copyTo(out); err != nil {
			return digest.Digest{}, err
		}
	}
	var b [lookupSize]byte
	for _, k := range w.keys {
		binary.LittleEndian.PutUint32(b[:], uint32(k.prefix>>16)) // bytes 2 to 5 of the id
		binary.LittleEndian.PutUint32(b[4:], k.frame)
		out.Write(b[:])
	}
	if err := out.Flush(); err != nil {
		return digest.Digest{}, err
	}
	return digest.Digest(hash.Sum(nil)), nil
}

// fanout returns, for each bucket, the position of its first key in the lookup table, followed by the number of keys.
func (w *Writer) fanout() []uint32 {
	bits := w.head.bits()
	out := make([]uint32, 1<<bits+1)
	for _, k := range w.keys {
		out[int(k.prefix>>48>>(16-bits))+1]++
	}
	for i := 1; i < len(out); i++ {
		out[i] += out[i-1]
	}
	return out
}

// spoolMemory is how many bytes a spool keeps in memory. That covers the chunks of about 1.5 GB of data.
const spoolMemory = 2 << 20

// spool buffers bytes that are written once and read once. The first spoolMemory bytes stay in memory, and the rest
// goes to an unlinked temporary file.
type spool struct {
	dir  string
	head []byte
	f    *os.File // nil if everything is in head
	w    *bufio.Writer
	sum  uint32 // CRC-32 of the bytes for f; the segment's digest would hide a change in them
}

func (s *spool) expect(n int) { s.head = slices.Grow(s.head, min(n, spoolMemory)) }

func (s *spool) write(b []byte) error {
	if s.f == nil && len(s.head)+len(b) <= spoolMemory {
		s.head = append(s.head, b...)
		return nil
	}
	if s.f == nil {
		if err := s.open(); err != nil {
			return fmt.Errorf("spool index segment: %w", err)
		}
	}
	s.sum = crc32.Update(s.sum, crc32.IEEETable, b)
	if _, err := s.w.Write(b); err != nil {
		return fmt.Errorf("spool index segment: %w", err)
	}
	return nil
}

func (s *spool) open() error {
	f, err := hostfs.CreateUnlinked(s.dir, ".spool-")
	if err != nil {
		return err
	}
	s.f, s.w = f, bufio.NewWriterSize(f, 64<<10)
	return nil
}

func (s *spool) copyTo(w io.Writer) error {
	if _, err := w.Write(s.head); err != nil || s.f == nil {
		return err
	}
	if err := s.w.Flush(); err != nil {
		return err
	}
	if _, err := s.f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	read := crc32.NewIEEE()
	_, err := io.Copy(io.MultiWriter(w, read), s.f)
	if err == nil && read.Sum32() != s.sum {
		return fmt.Errorf("a temporary file in %s has changed; check its disk", s.dir)
	}
	return err
}

func (s *spool) reset() {
	if s.f != nil {
		s.f.Close()
	}
	*s = spool{dir: s.dir}
}

// Merge adds the packs of several segments to w, without duplicates. If keep is not nil, it selects the packs to add.
// Merge uses 48 bytes of memory per pack.
func Merge(w *Writer, keep func(Pack) bool, segments ...*Segment) error {
	type place struct {
		epoch uint64
		id    digest.Digest
	}
	seen := make(map[place]struct{})
	for _, s := range segments {
		err := s.Packs(func(p Pack, dir *pack.Directory) error {
			at := place{p.Epoch, p.ID}
			if _, twice := seen[at]; twice || keep != nil && !keep(p) {
				return nil
			}
			seen[at] = struct{}{}
			return w.Add(p, dir)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
