package pull

import "loggia/transfer/chunk"

// Limits of a seedExtent, which is read from the seed in one call and hashed together.
const (
	maxExtentBytes  = 512 << 10
	maxExtentChunks = 32
)

// seedExtent is a run of chunks that is contiguous both on the disk and, according to its manifest, in the seed.
type seedExtent struct {
	chunks  []seedChunk
	at, off int64 // start offsets on the disk and in the seed
	size    int
}

// seedChunk is a chunk of a seedExtent and its guest offset.
type seedChunk struct {
	chunk.Ref
	at       int64
	recorded bool // puller.done already records another offset for this chunk
}

// canAppend reports whether the chunk directly follows the extent and fits in it.
func (s *seedExtent) canAppend(c seedChunk, off int64) bool {
	return len(s.chunks) == 0 || len(s.chunks) < maxExtentChunks && s.size+int(c.Length) <= maxExtentBytes &&
		s.at+int64(s.size) == c.at && s.off+int64(s.size) == off
}

func (s *seedExtent) add(c seedChunk, off int64) {
	if len(s.chunks) == 0 {
		s.at, s.off = c.at, off
	}
	s.chunks = append(s.chunks, c)
	s.size += int(c.Length)
}

// copyExtent copies the current extent from the seed to the output and starts a new one. It verifies every chunk, and
// calls missing for those that do not match.
func (l *local) copyExtent(missing func(ref chunk.Ref, at int64)) error {
	s := &l.seedExtent
	if len(s.chunks) == 0 {
		return nil
	}
	defer func() { s.chunks, s.size = s.chunks[:0], 0 }()
	n, _ := l.o.Seed.ReadAt(l.buf[:s.size], s.off) // unreadable chunks count as missing
	ids := l.hash(l.buf[:n])
	for i := 0; i < len(s.chunks); {
		if c := s.chunks[i]; i >= len(ids) || ids[i] != c.ID {
			missing(c.Ref, c.at)
			i++
			continue
		}
		first := i
		for i < len(ids) && ids[i] == s.chunks[i].ID {
			i++
		}
		if err := l.place(s.chunks[first:i]); err != nil {
			return err
		}
	}
	return nil
}

// hash returns the ids of the extent's chunks that are completely within b.
func (l *local) hash(b []byte) []chunk.ID {
	for _, c := range l.seedExtent.chunks {
		if int(c.Length) > len(b) {
			break
		}
		l.hasher.Add(b[:c.Length])
		b = b[c.Length:]
	}
	return l.hasher.IDs()
}

// place writes adjacent chunks of the extent that have been read and verified.
func (l *local) place(chunks []seedChunk) error {
	at, last := chunks[0].at, chunks[len(chunks)-1]
	lo, hi := at-l.seedExtent.at, last.at+int64(last.Length)-l.seedExtent.at
	if err := l.out.write(l.buf[lo:hi], at); err != nil {
		return err
	}
	l.seeded.Add(hi - lo)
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
