package pull

import (
	"iter"
	"path/filepath"

	"loggia/internal/hostfs"
)

// minCloneBytes is the shortest range that is cloned. Shorter ones are faster to write, and would fragment the output.
const minCloneBytes = 32 << 10

// These are variables so that tests can simulate a file system that supports cloning.
var cloneAlignment, cloneRange = hostfs.CloneAlignment, hostfs.Clone

// guestRange is the guest bytes from start up to end.
type guestRange struct{ start, end int64 }

// probeCloning returns the alignment at which the output can share blocks with the seed, or 0 if it cannot. It clones
// the seed's first block of data as a test, which also rules out a seed that is on another mount, compressed or
// unaligned.
func (p *puller) probeCloning() int64 {
	if p.o.Seed == nil || p.o.SeedFile == nil || p.o.Repack != nil || p.out.name == "" {
		return 0
	}
	dir := filepath.Dir(p.out.partial)
	align := cloneAlignment(dir)
	if align == 0 {
		return 0
	}
	start, _, err := p.o.Seed.NextData(0)
	off, _, ok := p.o.SeedFile.Locate(start, align)
	if err != nil || !ok || (off-start)%align != 0 {
		return 0
	}
	f, err := hostfs.CreateUnlinked(dir, ".loggia-")
	if err != nil {
		return 0
	}
	defer f.Close()
	if cloneRange(f, 0, p.o.SeedFile.File, off-off%align, align) != nil {
		return 0
	}
	return align
}

// cloneExtent clones the whole blocks inside the current extent and returns them in order. It leaves out the partial
// blocks at the edges, so it never touches a hole or another chunk, and a pull from an intact seed never writes to a
// shared block. Errors are ignored: what was not cloned is written, which reports a full or failing disk.
//
// The cloned bytes are unverified. They must be hashed from the output, since the seed can change at any time.
func (l *local) cloneExtent() (cloned clonedRanges) {
	s := &l.seedExtent
	align := l.cloneAlign
	for done := int64(0); align > 0 && done < s.size; {
		src, n, inSeed := l.o.SeedFile.Locate(s.off+done, s.size-done)
		dst, n, inOutput := l.out.locate(s.at+done, n)
		head := (align - dst%align) % align
		length := (n - head) / align * align
		if inSeed && inOutput && (src-dst)%align == 0 && length >= minCloneBytes {
			l.out.writeMu.Lock()
			err := cloneRange(l.out.file, dst+head, l.o.SeedFile.File, src+head, length)
			l.out.writeMu.Unlock()
			if start := s.at + done + head; err == nil {
				cloned = append(cloned, guestRange{start, start + length})
			}
		}
		done += n
	}
	return cloned
}

// clonedRanges lists the parts of an extent that were cloned, in ascending order.
type clonedRanges []guestRange

// parts splits a range of the extent into consecutive parts, and says for each whether it was cloned.
func (ranges clonedRanges) parts(start, end int64) iter.Seq2[guestRange, bool] {
	return func(yield func(guestRange, bool) bool) {
		for _, c := range ranges {
			c = guestRange{max(c.start, start), min(c.end, end)}
			if c.start >= c.end {
				continue
			}
			if start < c.start && !yield(guestRange{start, c.start}, false) || !yield(c, true) {
				return
			}
			start = c.end
		}
		if start < end {
			yield(guestRange{start, end}, false)
		}
	}
}

// readCloned fills b from a cloned range of the output, and reports whether it could. It uses direct I/O if possible:
// cloned blocks are not in the page cache, and bypassing the cache takes less CPU time.
func (l *local) readCloned(b []byte, at int64) bool {
	align := l.cloneAlign
	if l.blocks == nil {
		l.blocks = make([]byte, int64(len(l.buf))+2*align) // Go aligns large allocations to pages
	}
	off, _, _ := l.out.locate(at, int64(len(b)))
	head := off % align
	blocks := l.blocks[:(head+int64(len(b))+align-1)/align*align]
	if _, err := l.uncached.ReadAt(blocks, off-head); err != nil { // also fails if uncached is nil
		return l.out.read(b, at)
	}
	copy(b, blocks[head:])
	return true
}
