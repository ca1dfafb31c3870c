package index

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
)

// Segment is an open index segment. It keeps the fan-out table in memory (at most 256 KiB), and the lookup table too if
// that fits in maxCachedTable. Everything else is read on demand. It is safe for concurrent use.
type Segment struct {
	r           io.ReaderAt
	head        header
	fanout      []uint32  // nil if read on demand
	table       []byte    // nil if read on demand
	scratchPool sync.Pool // of *scratch
}

// maxCachedTable is the size in bytes of the largest lookup table that is kept in memory. It covers 65,536 chunks, or
// about 2 GB of data. Comparing a disk with the repository makes about that many lookups, and reading the table would
// take 75% of the time of each miss.
const maxCachedTable = 512 << 10

// scratch holds reusable lookup buffers, which would otherwise escape to the heap through io.ReaderAt on every call. It
// also caches the last frame found, so most lookups in disk order need no read.
type scratch struct {
	page   [64 * lookupSize]byte
	record [max(frameSize, packSize)]byte
	chunks []byte // chunk records of one frame
	last   lastFrame
	window []byte // frame or chunk records read by scanFollowing
}

// lastFrame is the frame whose records are in scratch.chunks. It is unset if frame.chunks is 0.
type lastFrame struct {
	number uint32
	frame  frameRecord
	pack   packRecord
}

func (s *Segment) scratch() *scratch {
	if r, ok := s.scratchPool.Get().(*scratch); ok {
		return r
	}
	return new(scratch)
}

// Open reads the header and fan-out table of a segment of size bytes and checks their consistency. It does not verify
// the segment's id, which Verify does at download. Close does not close r.
func Open(r io.ReaderAt, size int64) (*Segment, error) {
	s, err := OpenOnDemand(r, size)
	if err != nil {
		return nil, err
	}
	h := s.head

	b := make([]byte, h.packAt())
	if err := readAt(r, b, 0); err != nil {
		return nil, err
	}
	if binary.LittleEndian.Uint32(b[20:]) != checksum(b) {
		return nil, damaged("checksum of header and fan-out")
	}

	s.fanout = make([]uint32, h.fanout()/4)
	last := uint32(0)
	for i := range s.fanout {
		s.fanout[i] = binary.LittleEndian.Uint32(b[headerSize+4*i:])
		if s.fanout[i] < last || i == 0 && s.fanout[i] != 0 {
			return nil, damaged("fan-out falls at %d", i)
		}
		last = s.fanout[i]
	}
	if last != h.chunks {
		return nil, damaged("fan-out ends at %d of %d", last, h.chunks)
	}

	if n := lookupSize * int64(h.chunks); n <= maxCachedTable {
		s.table = make([]byte, n)
		if err := readAt(r, s.table, h.lookupAt()); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// OpenOnDemand is like Open, but keeps no table in memory, so each lookup takes up to two more reads. It checks only the
// header, and is meant for a segment that has been verified.
func OpenOnDemand(r io.ReaderAt, size int64) (*Segment, error) {
	if size < headerSize || size > MaxSegment {
		return nil, damaged("segment of %d bytes", size)
	}
	b := make([]byte, headerSize)
	if err := readAt(r, b, 0); err != nil {
		return nil, err
	}
	h, err := decodeHeader(b, size)
	if err != nil {
		return nil, err
	}
	return &Segment{r: r, head: h}, nil
}

// Verify reads a whole segment and verifies it against id.
func Verify(r io.Reader, id digest.Digest) error {
	h := sha256.New()
	if _, err := io.Copy(h, r); err != nil {
		return fmt.Errorf("verify index segment %s: %w", id.Short(), err)
	}
	if got := digest.Digest(h.Sum(nil)); got != id {
		return damaged("segment %s has digest %s", id.Short(), got.Short())
	}
	return nil
}

func (s *Segment) Size() int64 { return s.head.size() }

// ReadAt reads the encoded segment, for example to verify or upload it.
func (s *Segment) ReadAt(b []byte, off int64) (int, error) { return s.r.ReadAt(b, off) }

// Counts returns the numbers of packs, frames and chunks in the segment.
func (s *Segment) Counts() (packs, frames, chunks int) {
	return int(s.head.packs), int(s.head.frames), int(s.head.chunks)
}

// Lookup finds a chunk. It returns ErrDamaged or a read error if it fails.
func (s *Segment) Lookup(id chunk.ID) (Location, bool, error) { return s.LookupWithout(id, nil) }

// LookupWithout finds a chunk, skipping the packs for which bad returns true. bad may be nil.
func (s *Segment) LookupWithout(id chunk.ID, bad func(Pack) bool) (loc Location, ok bool, err error) {
	r := s.scratch()
	defer s.scratchPool.Put(r)
	if loc, ok, err := s.findInLastFrame(r, id); err != nil || ok && (bad == nil || !bad(loc.In())) {
		return loc, ok, err
	}
	err = s.candidateFrames(r, id, func(frame uint32) (bool, error) {
		at, found, err := s.locate(r, id, frame)
		if found && (bad == nil || !bad(at.In())) {
			loc, ok = at, true
		}
		return !ok, err
	})
	return loc, ok, err
}

// Records calls fn for each chunk record of id, with its number in the order of Packs and the pack that holds it.
func (s *Segment) Records(id chunk.ID, fn func(number int, p Pack)) error {
	r := s.scratch()
	defer s.scratchPool.Put(r)
	var seen []uint32 // a frame has a lookup entry for each occurrence
	return s.candidateFrames(r, id, func(frame uint32) (bool, error) {
		if slices.Contains(seen, frame) {
			return true, nil
		}
		seen = append(seen, frame)
		loc, ok, err := s.locate(r, id, frame)
		if !ok {
			return true, err
		}
		for i := range int(r.last.frame.chunks) {
			if decodeChunk(r.chunks[i*chunkSize:]).ID == id {
				fn(int(loc.first)+i, loc.In())
			}
		}
		return true, nil
	})
}

// candidateFrames calls fn with the frame of each lookup entry that has the tag of id, until fn returns false or an error.
func (s *Segment) candidateFrames(r *scratch, id chunk.ID, fn func(frame uint32) (more bool, err error)) error {
	at, end, err := s.bucketRange(r, bucket(id, s.head.bits()))
	if err != nil {
		return err
	}
	tag := tagOf(id)
	for at < end {
		n := min(end-at, uint32(len(r.page)/lookupSize))
		entries, err := s.entries(r, at, n)
		if err != nil {
			return err
		}
		for ; len(entries) > 0; entries = entries[lookupSize:] {
			if binary.LittleEndian.Uint32(entries) != tag {
				continue
			}
			if more, err := fn(binary.LittleEndian.Uint32(entries[4:])); err != nil || !more {
				return err
			}
		}
		at += n
	}
	return nil
}

// bucketRange returns the numbers of a bucket's first lookup entry and of the one after its last.
func (s *Segment) bucketRange(r *scratch, n int) (first, end uint32, err error) {
	if s.fanout != nil {
		return s.fanout[n], s.fanout[n+1], nil
	}
	b := r.record[:8]
	if err := readAt(s.r, b, headerSize+4*int64(n)); err != nil {
		return 0, 0, err
	}
	first, end = binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:])
	if first > end || end > s.head.chunks {
		return 0, 0, damaged("bucket %d has the entries %d to %d of %d", n, first, end, s.head.chunks)
	}
	return first, end, nil
}

// entries returns n entries of the lookup table, at most one page. They are valid until r is reused.
func (s *Segment) entries(r *scratch, at, n uint32) ([]byte, error) {
	if s.table != nil {
		return s.table[at*lookupSize:][:n*lookupSize], nil
	}
	b := r.page[:n*lookupSize]
	return b, readAt(s.r, b, s.head.lookupAt()+int64(at)*lookupSize)
}

func (s *Segment) locate(r *scratch, id chunk.ID, frame uint32) (Location, bool, error) {
	if r.last.number == frame && r.last.frame.chunks > 0 {
		return s.findInLastFrame(r, id)
	}
	f, err := s.frame(r, frame)
	if err != nil {
		return Location{}, false, err
	}
	records, err := s.records(r, f)
	if err != nil {
		return Location{}, false, err
	}
	if _, _, ok := findIn(records, id); !ok {
		return Location{}, false, nil
	}
	p, err := s.pack(r, f.pack)
	if err != nil {
		return Location{}, false, err
	}
	r.last = lastFrame{frame, f, p}
	return s.findInLastFrame(r, id)
}

func (s *Segment) findInLastFrame(r *scratch, id chunk.ID) (Location, bool, error) {
	f := r.last.frame
	p := r.last.pack
	offset, length, ok := findIn(r.chunks[:int(f.chunks)*chunkSize], id)
	if !ok {
		return Location{}, false, nil
	}
	if int64(f.offset)+int64(f.stored) > p.Size || uint64(offset)+uint64(length) > uint64(f.plain) {
		return Location{}, false, fmt.Errorf("%w: frame %s reaches beyond its pack, or a chunk beyond it", ErrWrongEntry, f.id.Short())
	}
	return Location{
		Kind:        p.Kind,
		Epoch:       p.Epoch,
		Pack:        p.ID,
		PackSize:    p.Size,
		FrameID:     f.id,
		FrameOffset: int64(f.offset),
		FrameStored: f.stored,
		FramePlain:  f.plain,
		PlainOffset: offset,
		Length:      length,
		source:      s,
		frame:       r.last.number,
		inPack:      f.pack,
		first:       f.first,
	}, true, nil
}

// Limits for one read of scanFollowing. A single frame may exceed maxWindowChunks.
const (
	maxWindowFrames = 64
	maxWindowChunks = 4 << 10
)

// scanFollowing calls fn with each frame after loc in the same pack and its chunks, until fn returns false. It reads
// the frames in windows of growing size. It stops silently at a corrupt frame, so that only a Lookup of that frame's
// chunks reports the damage.
func (s *Segment) scanFollowing(loc Location, fn func(loc Location, refs []chunk.Ref) (more bool, err error)) error {
	r := s.scratch()
	defer s.scratchPool.Put(r)

	pack := loc.inPack
	for at, width := loc.frame+1, uint32(2); at < s.head.frames; width = min(2*width, maxWindowFrames) {
		frames, err := s.readFrameRecords(r, at, min(width, s.head.frames-at), pack)
		if err != nil || len(frames) == 0 {
			return err
		}

		first, last := frames[0], frames[len(frames)-1]
		n := int(last.first+last.chunks-first.first) * chunkSize
		if cap(r.window) < n {
			r.window = make([]byte, n)
		}
		b := r.window[:n]
		if err := readAt(s.r, b, s.head.chunkAt()+int64(first.first)*chunkSize); err != nil {
			return err
		}

		for _, f := range frames {
			records := b[int(f.first-first.first)*chunkSize:][:int(f.chunks)*chunkSize]
			refs := decodeChunks(records)
			plain := uint64(0)
			for _, ref := range refs {
				plain += uint64(ref.Length)
			}
			if int64(f.offset)+int64(f.stored) > loc.PackSize || plain > uint64(f.plain) {
				return nil
			}

			loc.FrameID = f.id
			loc.FrameOffset = int64(f.offset)
			loc.FrameStored = f.stored
			loc.FramePlain = f.plain
			loc.first = f.first
			if more, err := fn(loc, refs); err != nil || !more {
				return err
			}
		}
		at += uint32(len(frames))
	}
	return nil
}

// readFrameRecords reads up to n frame records, starting at number at. It stops at one that is invalid, belongs to
// another pack or whose chunk records are not contiguous with the previous frame's.
func (s *Segment) readFrameRecords(r *scratch, at, n, pack uint32) ([]frameRecord, error) {
	size := int(n) * frameSize
	if cap(r.window) < size {
		r.window = make([]byte, size)
	}
	b := r.window[:size]
	if err := readAt(s.r, b, s.head.frameAt()+int64(at)*frameSize); err != nil {
		return nil, err
	}
	frames := make([]frameRecord, 0, n)
	chunks := uint32(0)
	for ; len(b) > 0; b = b[frameSize:] {
		f := decodeFrame(b)
		if f.pack != pack || f.check(s.head) != nil || len(frames) > 0 && f.first != frames[0].first+chunks {
			break
		}
		chunks += f.chunks
		if len(frames) > 0 && chunks > maxWindowChunks {
			break
		}
		frames = append(frames, f)
	}
	return frames, nil
}

func findIn(records []byte, id chunk.ID) (offset, length uint32, ok bool) {
	for ; len(records) > 0; records = records[chunkSize:] {
		n := binary.LittleEndian.Uint32(records[digest.Size:])
		if digest.Digest(records[:digest.Size]) == id {
			return offset, n, true
		}
		offset += n
	}
	return 0, 0, false
}

// records reads the chunk records of a frame; they are valid until r is used again.
func (s *Segment) records(r *scratch, f frameRecord) ([]byte, error) {
	n := int(f.chunks) * chunkSize
	r.last = lastFrame{}
	if cap(r.chunks) < n {
		r.chunks = make([]byte, n)
	}
	b := r.chunks[:n]
	return b, readAt(s.r, b, s.head.chunkAt()+int64(f.first)*chunkSize)
}

func (s *Segment) pack(r *scratch, n uint32) (packRecord, error) {
	b := r.record[:packSize]
	if err := readAt(s.r, b, s.head.packAt()+int64(n)*packSize); err != nil {
		return packRecord{}, err
	}
	return decodePack(b)
}

func (s *Segment) frame(r *scratch, n uint32) (frameRecord, error) {
	if n >= s.head.frames {
		return frameRecord{}, damaged("frame %d of %d", n, s.head.frames)
	}
	b := r.record[:frameSize]
	if err := readAt(s.r, b, s.head.frameAt()+int64(n)*frameSize); err != nil {
		return frameRecord{}, err
	}
	f := decodeFrame(b)
	return f, f.check(s.head)
}

func (s *Segment) frameChunks(n uint32) ([]chunk.Ref, error) {
	r := s.scratch()
	defer s.scratchPool.Put(r)
	if f := r.last.frame; f.chunks > 0 && r.last.number == n {
		return decodeChunks(r.chunks[:int(f.chunks)*chunkSize]), nil
	}
	f, err := s.frame(r, n)
	if err != nil {
		return nil, err
	}
	return s.refs(r, f)
}

func (s *Segment) refs(r *scratch, f frameRecord) ([]chunk.Ref, error) {
	b, err := s.records(r, f)
	if err != nil {
		return nil, err
	}
	return decodeChunks(b), nil
}

func decodeChunks(b []byte) []chunk.Ref {
	refs := make([]chunk.Ref, len(b)/chunkSize)
	for i := range refs {
		refs[i] = decodeChunk(b[i*chunkSize:])
	}
	return refs
}

// readAt fills b. A truncated file gives ErrDamaged.
func readAt(r io.ReaderAt, b []byte, off int64) error {
	n, err := r.ReadAt(b, off)
	if n == len(b) {
		return nil
	}
	if err == io.EOF {
		return damaged("segment ends at %d", off+int64(n))
	}
	return fmt.Errorf("read index segment: %w", err)
}
