package download

import (
	"fmt"

	"loggia/api/fileserver"
	"loggia/internal/digest"
	"loggia/transfer/frame"
)

// compressShared compresses the plain parts of a block at an offset of the file, through the cache. It cuts them at
// fixed offsets, so that concurrent readers need the same pieces wherever their blocks begin. It may shorten the block.
func (f *fileReader) compressShared(b *block, off int64) {
	step := min(int64(len(b.p)), frame.DefaultTarget)
	passed := b.frames
	b.frames = nil
	for at := int64(0); at < b.length; {
		end := at + step - (off+at)%step
		if len(passed) > 0 {
			next := passed[0]
			if int64(next.Offset) == at {
				b.frames, passed, at = append(b.frames, next), passed[1:], at+int64(next.Length)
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
