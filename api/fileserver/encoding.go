package fileserver

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"loggia/transfer/codec"
)

// maxFrame is the most that the server compresses into one zstd frame.
const maxFrame = 512 << 10

// Frame is a part of a block that FrameReader left compressed.
type Frame struct {
	Offset, Length int // within the block
	Stored         int // the part begins with this many bytes of zstd; the rest of it is undefined
}

// FrameReader reads a block of at least 1 byte at off into p. Parts that it lists, in ascending order, are
// compressed. All other bytes are plain. n exceeds len(p) only if the block ends with such a part, which may use
// the spare capacity of p.
type FrameReader func(p []byte, off int64) (n int, frames []Frame, err error)

// ReadPlain fills p and lists no frames. It serves the parts of a file that are not stored.
func ReadPlain(r io.ReaderAt, p []byte, off int64) (int, []Frame, error) {
	n, err := r.ReadAt(p, off)
	if n == len(p) {
		err = nil
	}
	return n, nil, err
}

// encoding chooses the content coding of the response, or "" for none. Only whole files are compressed, so that
// ranges and HEAD refer to the file's own bytes. HTTP/1.0 could not tell a truncated body from a complete one.
func (d *Download) encoding() string {
	r := d.request
	if r.Method != http.MethodGet || r.Header.Get("Range") != "" || !r.ProtoAtLeast(1, 1) || d.ReadFrames == nil || d.Size == 0 {
		return ""
	}
	// HTTP libraries offer several codings by default, and some then save the body undecoded or stop after the first
	// zstd frame. A single coding is a deliberate choice, or Go's default, which it decodes.
	accepted := acceptedCodings(strings.Join(r.Header.Values("Accept-Encoding"), ","))
	if product, _, _ := strings.Cut(r.UserAgent(), "/"); len(accepted) > 1 && !slices.Contains(decodingClients, product) {
		return ""
	}
	switch {
	case slices.Contains(accepted, "zstd"):
		return "zstd"
	case d.source.Gzip && slices.Contains(accepted, "gzip"):
		return "gzip"
	}
	return ""
}

// decodingClients are the User-Agent products that decode every coding that they offer, including multi-frame zstd.
var decodingClients = []string{"curl", "containerd"}

// acceptedCodings returns the codings of an Accept-Encoding header that have a weight above 0, except identity.
func acceptedCodings(header string) (codings []string) {
	for item := range strings.SplitSeq(strings.ToLower(header), ",") {
		name, weight, weighted := strings.Cut(item, ";")
		name = strings.TrimSpace(name)
		q, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(weight), "q="), 64)
		if name != "" && name != "identity" && (!weighted || err == nil && q > 0) {
			codings = append(codings, name)
		}
	}
	return codings
}

// compress turns the plain parts of a block into frames, in place, so that a slow client holds no further memory. Parts
// that do not shrink stay plain.
func (s *Server) compress(b *block) {
	scratch := <-s.encoding
	defer func() { s.encoding <- scratch }()
	var frames []Frame
	done := b.skip
	compressTo := func(end int) {
		for ; done < end; done += maxFrame {
			plain := b.buffer[done:min(end, done+maxFrame)]
			scratch = s.encoder.AppendZstd(scratch[:0], plain)
			if len(scratch) <= len(plain) {
				frames = append(frames, Frame{Offset: done, Length: len(plain), Stored: copy(plain, scratch)})
			}
		}
	}
	for _, f := range b.frames {
		compressTo(f.Offset)
		frames = append(frames, f)
		done = f.Offset + f.Length
	}
	compressTo(b.length)
	b.frames = frames
}

// sendZstd writes the whole file as a sequence of zstd frames.
func (w *bodyWriter) sendZstd(out io.Writer) error {
	return w.sendBlocks(w.download.Size, w.download.ReadFrames, func(b *block) error {
		done := b.skip
		for _, f := range b.frames {
			if err := writeRawFrames(out, b.buffer[done:f.Offset]); err != nil {
				return err
			}
			if _, err := out.Write(b.buffer[f.Offset:][:f.Stored]); err != nil {
				return err
			}
			done = f.Offset + f.Length
		}
		if done == b.length {
			return nil
		}
		return writeRawFrames(out, b.buffer[done:b.length])
	})
}

// writeRawFrames writes bytes as zstd frames of one raw block each (RFC 8878, section 3.1.1).
func writeRawFrames(out io.Writer, plain []byte) error {
	const maxRawBlock = 128 << 10
	for part := range slices.Chunk(plain, maxRawBlock) {
		header := []byte{0x28, 0xB5, 0x2F, 0xFD, 0xA0} // the magic number; a single segment with a size of 4 bytes
		header = binary.LittleEndian.AppendUint32(header, uint32(len(part)))
		header = binary.LittleEndian.AppendUint32(header, uint32(len(part))<<3|1) // the last block, in 3 bytes
		if _, err := out.Write(header[:len(header)-1]); err != nil {
			return err
		}
		if _, err := out.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// sendGzip compresses each piece before it writes it, so that a slow client holds no compressor.
func (w *bodyWriter) sendGzip(out io.Writer) error {
	s := w.download.server
	var packed bytes.Buffer
	compressor := codec.NewGzipWriter(&packed)
	err := w.sendBlocks(w.download.Size, w.readPlain, func(b *block) (err error) {
		for piece := range slices.Chunk(b.buffer[:b.length], max(ownBlock/2, b.length/8)) {
			scratch := <-s.encoding
			_, err = compressor.Write(piece)
			s.encoding <- scratch
			if err == nil {
				_, err = packed.WriteTo(out)
			}
			if err != nil {
				break
			}
		}
		return err
	})
	if err = cmp.Or(err, compressor.Close()); err == nil {
		_, err = packed.WriteTo(out)
	}
	return err
}
