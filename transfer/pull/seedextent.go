package pull

import "loggia/transfer/chunk"

// A seedExtent of up to maxExtentBytes is cloned in one call. Its chunks are then read and hashed in smaller batches.
const (
	maxExtentBytes = 8 << 20
	maxBatchBytes  = 512 << 10
	maxBatchChunks = 32
)

// seedExtent is a run of chunks that are adjacent both on the disk and, according to puller.seed, in the seed.
type seedExtent struct {
	chunks  []seedChunk
	at, off int64 // start offsets on the disk and in the seed
	size    int64
}

// seedChunk is a chunk of a seedExtent and its guest offset.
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
		s.at, s.off = c.at, off
	}
	s.chunks = append(s.chunks, c)
	s.size += int64(c.Length)
}

// copyExtent copies the current extent from the seed to the output and starts a new one. It verifies every chunk, and
// calls missing for those that do not match.
func (l *local) copyExtent(missing func(ref chunk.Ref, at int64)) error {
	s := &l.seedExtent
	defer func() { s.chunks, s.size = s.chunks[:0], 0 }()
	l.cloneExtent()
	for rest := s.chunks; len(rest) > 0; {
		n := 1
		for n < min(len(rest), maxBatchChunks) && rest[n].end()-rest[0].at <= maxBatchBytes {
			n++
		}
		if err := l.copyBatch(rest[:n], missing); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

func (l *local) copyBatch(chunks []seedChunk, missing func(ref chunk.Ref, at int64)) error {
	start := chunks[0].at
	b := l.readBatch(start, chunks[len(chunks)-1].end()) // unreadable chunks count as missing
	ids := l.hash(chunks, b)
	for i := 0; i < len(chunks); {
		if c := chunks[i]; i >= len(ids) || ids[i] != c.ID {
			missing(c.Ref, c.at)
			i++
			continue
		}
		first := i
		for i < len(ids) && ids[i] == chunks[i].ID {
			i++
		}
		if err := l.place(chunks[first:i], b[chunks[first].at-start:]); err != nil {
			return err
		}
	}
	return nil
}

// readBatch reads a range of the extent: cloned parts from the output, and the others from the seed. After a read
// error, it returns only the bytes before it.
func (l *local) readBatch(start, end int64) []byte {
	for part, cloned := range l.parts(start, end) {
		b, n := l.buf[part.start-start:part.end-start], 0
		if !cloned {
			n, _ = l.o.Seed.ReadAt(b, l.seedExtent.off+part.start-l.seedExtent.at)
		} else if l.readCloned(b, part.start) {
			n = len(b)
		}
		if n < len(b) {
			return l.buf[:part.start-start+int64(n)]
		}
	}
	return l.buf[:end-start]
}

// hash returns the ids of the chunks that are completely within b.
func (l *local) hash(chunks []seedChunk, b []byte) []chunk.ID {
	for _, c := range chunks {
		if int(c.Length) > len(b) {
			break
		}
		l.hasher.Add(b[:c.Length])
		b = b[c.Length:]
	}
	return l.hasher.IDs()
}

// place writes the parts of adjacent, verified chunks that were not cloned. b starts with their bytes.
func (l *local) place(chunks []seedChunk, b []byte) error {
	start, end := chunks[0].at, chunks[len(chunks)-1].end()
	for part, cloned := range l.parts(start, end) {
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
