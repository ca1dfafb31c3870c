package pull

import (
	"slices"

	"loggia/transfer/chunk"
)

// A seedExtent of up to maxExtentBytes is cloned in one call. Local chunks are read and hashed in batches of up to
// maxBatchBytes, which may span several extents.
const (
	maxExtentBytes = 8 << 20
	maxBatchBytes  = 1 << 20
)

// seedExtent is a run of chunks that are adjacent both on the disk and, according to puller.seed, in the seed.
type seedExtent struct {
	chunks  []seedChunk
	at, off int64 // start offsets on the disk and in the seed
	size    int64
}

// seedChunk is a chunk to look for in the seed or in the output, with the guest offset at which it belongs.
type seedChunk struct {
	chunk.Ref
	at       int64
	recorded bool // puller.done already records another offset for this chunk
}

func (c seedChunk) end() int64 { return c.at + int64(c.Length) }

// canAppend reports whether the chunk directly follows the extent and fits in it.
func (s *seedExtent) canAppend(c seedChunk, off int64) bool {
	return len(s.chunks) == 0 || s.size+int64(c.Length) <= maxExtentBytes && s.at+s.size == c.at && s.off+s.size == off
}

func (s *seedExtent) add(c seedChunk, off int64) {
	if len(s.chunks) == 0 {
		s.at = c.at
		s.off = off
	}
	s.chunks = append(s.chunks, c)
	s.size += int64(c.Length)
}

// seedRead holds adjacent chunks of one extent that have been read but not verified.
type seedRead struct {
	chunks []seedChunk // those that could be read completely
	data   []byte
	cloned clonedRanges
}

// readExtent clones and reads the current extent, and starts a new one. It places the chunks whenever l.buf is full, so
// the last ones stay in l.seedReads until the next call of placeSeedReads.
func (l *local) readExtent() error {
	s := &l.seedExtent
	defer func() {
		s.chunks = s.chunks[:0]
		s.size = 0
	}()
	cloned := l.cloneExtent()
	for rest := s.chunks; len(rest) > 0; {
		n := 0
		for n < len(rest) && rest[n].end()-rest[0].at <= int64(len(l.buf)-l.buffered) {
			n++
		}
		if n == 0 {
			if err := l.placeSeedReads(); err != nil {
				return err
			}
			continue
		}
		l.readChunks(rest[:n], cloned)
		rest = rest[n:]
	}
	return nil
}

// readChunks adds adjacent chunks of the current extent to l.seedReads. It reads cloned parts from the output, and the
// others from the seed. If a read fails, the affected chunk and all later ones count as missing.
func (l *local) readChunks(chunks []seedChunk, cloned clonedRanges) {
	start, end := chunks[0].at, chunks[len(chunks)-1].end()
	data := l.buf[l.buffered:][:end-start]
	for part, cloned := range cloned.parts(start, end) {
		b := data[part.start-start : part.end-start]
		n := 0
		if !cloned {
			n, _ = l.o.Seed.ReadAt(b, l.seedExtent.off+part.start-l.seedExtent.at)
		} else if l.readCloned(b, part.start) {
			n = len(b)
		}
		if n < len(b) {
			end = part.start + int64(n)
			break
		}
	}

	complete := 0
	for _, c := range chunks {
		if c.end() <= end {
			complete++
		} else {
			l.missing(c)
		}
	}
	l.seedReads = append(l.seedReads, seedRead{slices.Clone(chunks[:complete]), data, cloned})
	l.buffered += len(data)
}

// placeSeedReads verifies all chunks in l.seedReads, and places those that match. The others count as missing.
func (l *local) placeSeedReads() error {
	reads := l.seedReads
	l.seedReads = reads[:0]
	l.buffered = 0
	for _, r := range reads {
		for _, c := range r.chunks {
			l.hasher.Add(r.data[c.at-r.chunks[0].at:][:c.Length])
		}
	}

	ids := l.hasher.IDs()
	for _, r := range reads {
		first := 0 // of the current run of matching chunks
		for i, c := range r.chunks {
			if ids[i] != c.ID {
				if err := l.place(r, r.chunks[first:i]); err != nil {
					return err
				}
				l.missing(c)
				first = i + 1
			}
		}
		if err := l.place(r, r.chunks[first:]); err != nil {
			return err
		}
		ids = ids[len(r.chunks):]
	}
	return nil
}

// place completes a run of adjacent, verified chunks of r. It writes the parts that were not cloned to the output, and
// records the chunks as done.
func (l *local) place(r seedRead, chunks []seedChunk) error {
	if len(chunks) == 0 {
		return nil
	}
	start, end := chunks[0].at, chunks[len(chunks)-1].end()
	b := r.data[start-r.chunks[0].at:]
	for part, cloned := range r.cloned.parts(start, end) {
		if cloned {
			l.shared.Add(part.end - part.start)
		} else if err := l.out.write(b[part.start-start:part.end-start], part.start); err != nil {
			return err
		}
	}
	l.seeded.Add(end - start)
	for _, c := range chunks {
		if c.recorded {
			continue
		}
		if err := l.done.Add(c.ID, uint64(c.at)); err != nil {
			return err
		}
	}
	return nil
}
