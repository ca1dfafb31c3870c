package index

import (
	"io"
	"slices"

	"loggia/transfer/pack"
)

// readAhead is how many bytes of a section Packs reads at once.
const readAhead = 128 << 10

// Packs calls fn for every pack and its directory, in segment order. The directory comes from the segment and is not
// verified against the pack's id.
func (s *Segment) Packs(fn func(Pack, *pack.Directory) error) error {
	h := s.head
	r := packReader{
		head:   h,
		packs:  section{r: s.r, start: h.packAt(), end: h.frameAt(), recordSize: packSize},
		frames: section{r: s.r, start: h.frameAt(), end: h.chunkAt(), recordSize: frameSize},
		chunks: section{r: s.r, start: h.chunkAt(), end: h.lookupAt(), recordSize: chunkSize},
	}
	for n := range h.packs {
		p, dir, err := r.read(n)
		if err != nil {
			return err
		}
		if err := fn(p, dir); err != nil {
			return err
		}
	}
	return nil
}

// Matches reports whether dir is the pack's directory. The id is the digest of that, so this verifies all of an index
// entry but its epoch, without reading the pack.
func (p Pack) Matches(dir *pack.Directory) bool {
	var offset int64
	for i := range dir.Frames {
		if dir.Frames[i].Offset != offset {
			return false
		}
		offset = dir.Frames[i].End()
	}
	return dir.Size() == p.Size && dir.ID() == p.ID
}

// packReader reads the packs of a segment in order.
type packReader struct {
	head                  header
	packs, frames, chunks section
}

func (r *packReader) read(n uint32) (Pack, *pack.Directory, error) {
	b, err := r.packs.records(n, 1)
	if err != nil {
		return Pack{}, nil, err
	}
	p, err := decodePack(b)
	if err != nil {
		return Pack{}, nil, err
	}
	dir, err := r.directory(n, p)
	return p.Pack, dir, err
}

func (r *packReader) directory(n uint32, p packRecord) (*pack.Directory, error) {
	if p.frames == 0 || p.frames > pack.MaxFrames || uint64(p.first)+uint64(p.frames) > uint64(r.head.frames) {
		return nil, damaged("pack %s has %d frames from %d", p.ID.Short(), p.frames, p.first)
	}
	frames, err := r.frames.records(p.first, p.frames)
	if err != nil {
		return nil, err
	}
	dir := &pack.Directory{Kind: p.Kind, Frames: make([]pack.Frame, p.frames)}
	chunks := 0
	for i := range dir.Frames {
		f := decodeFrame(frames[i*frameSize:])
		if err := f.check(r.head); err != nil {
			return nil, err
		}
		chunks += int(f.chunks)
		if f.pack != n || chunks > pack.MaxChunks {
			return nil, damaged("frame %d of pack %s", int(p.first)+i, p.ID.Short())
		}
		b, err := r.chunks.records(f.first, f.chunks)
		if err != nil {
			return nil, err
		}
		dir.Frames[i] = pack.Frame{ID: f.id, Offset: int64(f.offset), Stored: f.stored, Plain: f.plain, Chunks: decodeChunks(b)}
	}
	return dir, nil
}

// section reads the records of one part of a segment through a buffer.
type section struct {
	r          io.ReaderAt
	start, end int64
	recordSize int64

	buf   []byte
	bufAt int64
}

// records returns n records, which must exist. They are valid until the next call.
func (s *section) records(first, n uint32) ([]byte, error) {
	at := s.start + int64(first)*s.recordSize
	length := int64(n) * s.recordSize
	if at < s.bufAt || at+length > s.bufAt+int64(len(s.buf)) {
		size := int(max(length, min(readAhead, s.end-at)))
		b := slices.Grow(s.buf[:0], size)[:size]
		s.buf = nil
		if err := readAt(s.r, b, at); err != nil {
			return nil, err
		}
		s.buf, s.bufAt = b, at
	}
	return s.buf[at-s.bufAt:][:length], nil
}
