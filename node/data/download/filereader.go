package download

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"sync"

	"loggia/api/fileserver"
	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
)

// A fileReader keeps a window of extents, because listing them verifies and decodes a whole leaf.
const (
	windowExtents = 512 // about 12 MiB of data
	keptExtents   = 64  // from the previous window, because a passthrough block lists more than it reads
)

const minSequentialRead = 64 << 10

var errWindowFull = errors.New("the window of extents is full")

// fileReader reads a file that contains a disk. It is safe for concurrent use.
type fileReader struct {
	disk     *Disk
	identity string // equal only for files with the same bytes
	size     int64
	format   io.ReaderAt // has the bytes that the format adds
	// locate maps an offset of the file to n bytes at a guest address, or at -1 if the format adds them.
	locate func(off int64) (guest, n int64, err error)

	mu     sync.Mutex
	window []manifest.Extent // adjacent, in order
}

// ReadAt implements io.ReaderAt.
func (f *fileReader) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 || off >= f.size {
		return f.format.ReadAt(p, off) // returns the error
	}
	n, _, err := f.read(&block{p: p}, off)
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

// readFrames is a fileserver.FrameReader.
func (f *fileReader) readFrames(p []byte, off int64) (int, []fileserver.Frame, error) {
	return f.read(&block{p: p, passthrough: true}, off)
}

func (f *fileReader) read(b *block, off int64) (int, []fileserver.Frame, error) {
	b.p, b.alone = b.p[:min(int64(len(b.p)), f.size-off)], f.disk.readsAlone()
	end := int64(len(b.p))
	if b.passthrough { // shows whether the last frame is whole
		end = min(end+frame.DefaultTarget, f.size-off)
	}
	var listed int64 // guest address
	b.ahead = func() []chunk.ID { return f.chunksAfter(b, listed) }
	var err error
	for at := int64(0); at < end && err == nil; {
		var guest, n int64
		if guest, n, err = f.locate(off + at); err != nil {
			break
		}
		n = min(n, end-at)
		if guest >= 0 {
			n, err = f.list(b, at, guest, n)
			listed = guest + n
		} else {
			_, _, err = fileserver.ReadPlain(f.format, b.target(manifest.Extent{Offset: at, Length: n}), off+at)
		}
		at += n
	}
	if err == nil {
		err = f.disk.fill(f.disk.ctx, b)
	}
	if err != nil {
		return 0, nil, damaged(err)
	}
	if b.passthrough && !b.alone && f.disk.reader.o.Serve.Encoder != nil {
		f.compressShared(b, off)
	}
	return int(b.length), b.frames, nil
}

// list adds up to n guest bytes to a block at an offset, and returns how many it added.
func (f *fileReader) list(b *block, at, guest, n int64) (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.window) == 0 || guest < f.window[0].Offset || guest >= f.windowEnd() {
		if err := f.moveWindow(guest); err != nil {
			return 0, err
		}
	}
	end := min(guest+n, f.windowEnd())
	first := sort.Search(len(f.window), func(i int) bool { return f.window[i].Offset+f.window[i].Length > guest })
	for _, x := range f.window[first:] {
		if x.Offset >= end {
			break
		}
		from := max(x.Offset, guest)
		x.Skip = x.Skip + uint32(from-x.Offset)
		x.Length = min(x.Offset+x.Length, end) - from
		b.add(x, at+from-guest)
	}
	return end - guest, nil
}

// chunksAfter lists chunks that follow a block, whose extents end at a guest address. A read that is smaller than any
// block of a download is probably a random one, and gets none.
func (f *fileReader) chunksAfter(b *block, guest int64) (ids []chunk.ID) {
	if len(b.p) < minSequentialRead {
		return nil
	}
	for _, x := range b.extents {
		if x.Offset >= int64(len(b.p)) {
			ids = append(ids, x.Entry.ID)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, x := range f.window {
		if x.Offset >= guest && !x.Entry.Hole() {
			ids = append(ids, x.Entry.ID)
		}
	}
	return ids
}

func (f *fileReader) windowEnd() int64 {
	last := f.window[len(f.window)-1]
	return last.Offset + last.Length
}

// moveWindow lists extents from a guest address on, but not beyond its leaf.
func (f *fileReader) moveWindow(guest int64) error {
	drop := len(f.window)
	if drop > 0 && guest == f.windowEnd() {
		drop = max(0, drop-keptExtents)
	}
	f.window = slices.Delete(f.window, 0, drop)
	d, span := f.disk, f.disk.root.Shape().Span
	err := manifest.Extents(d.ctx, d, d.root, guest, min(span-guest%span, d.Size()-guest), func(x manifest.Extent) error {
		if len(f.window) == windowExtents {
			return errWindowFull
		}
		f.window = append(f.window, x)
		return nil
	})
	if errors.Is(err, errWindowFull) {
		return nil
	}
	return err
}

// compressShared compresses the plain parts of a block at an offset of the file, through the cache. It cuts them at
// fixed offsets, so that concurrent readers need the same pieces wherever their blocks begin. It may shorten the block.
func (f *fileReader) compressShared(b *block, off int64) {
	step := min(int64(len(b.p)), frame.DefaultTarget)
	passed := b.frames
	b.frames = nil
	var at int64
	if cap(b.p)-len(b.p) >= frame.DefaultTarget { // the caller reads ahead, and may skip the lead if it stays plain
		at = b.lead
	}
	for at < b.length {
		end := at + step - (off+at)%step
		if len(passed) > 0 {
			next := passed[0]
			if int64(next.Offset) == at {
				b.frames = append(b.frames, next)
				passed = passed[1:]
				at = at + int64(next.Length)
				continue
			}
			end = min(end, int64(next.Offset))
		}
		if end > b.length && at > 0 { // the next block has the whole piece
			b.length = at
			return
		}
		plain := b.p[at:min(end, b.length)]
		if packed := f.compressed(plain, off+at); len(packed) > 0 {
			b.frames = append(b.frames, fileserver.Frame{Offset: int(at), Length: len(plain), Stored: copy(plain, packed)})
		}
		at += int64(len(plain))
	}
}

// compressed returns the zstd frame of the bytes at an offset of the file, or nothing if they do not compress.
func (f *fileReader) compressed(plain []byte, off int64) []byte {
	r := f.disk.reader
	piece := digest.Of(fmt.Appendf(nil, "%s %d %d", f.identity, off, len(plain)))
	e, created := r.cache.entry(frameKey{domain: f.disk.disk.Domain, frame: piece, form: recompressed}, "")
	if created {
		packed, _ := r.o.Serve.Encoder.Compress(make([]byte, 0, frame.Bound(len(plain))), plain)
		r.cache.finish(e, append([]byte{}, packed...))
	}
	<-e.loaded
	return e.stored
}
