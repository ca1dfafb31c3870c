package fileserver

import (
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
// compressed. All other bytes are plain. n exceeds len(p) only if the block ends with such a part.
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

// sendZstd writes the whole file as a sequence of zstd frames.
func (w *bodyWriter) sendZstd(out io.Writer) error {
	d := w.download
	var scratch []byte
	compress := func(plain []byte) (err error) {
		for len(plain) > 0 && err == nil {
			n := min(len(plain), maxFrame)
			scratch = d.server.encoder.AppendZstd(scratch[:0], plain[:n])
			plain = plain[n:]
			_, err = out.Write(scratch)
		}
		return err
	}
	return w.sendBlocks(d.Size, d.ReadFrames, func(b *block) error {
		done := 0
		for _, f := range b.frames {
			if err := compress(b.buffer[done:f.Offset]); err != nil {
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
		return compress(b.buffer[done:b.length])
	})
}

func (w *bodyWriter) sendGzip(out io.Writer) error {
	compressed := codec.NewGzipWriter(out)
	if err := w.sendPlain(compressed, w.download.Size); err != nil {
		return err
	}
	return compressed.Close()
}
