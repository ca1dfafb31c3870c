package main

import (
	"bufio"
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"

	"loggia/transfer/codec"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// reference checks downloads against the right bytes. It uses CRC-32C and decodes each distinct zstd frame only once,
// because SHA-256 or a full decompression would cost as much CPU time as the server does.
type reference struct {
	content *io.SectionReader
	sum     uint32
	decoder *codec.Decoder
	frames  sync.Map // from seenFrame to its decompressed length
}

type seenFrame struct {
	offset int64
	sum    uint32
}

func newReference(content *io.SectionReader) (r *reference, err error) {
	r = &reference{content: content}
	if r.sum, _, err = checksum(content); err == nil {
		r.decoder, err = codec.NewDecoder(2)
	}
	return r, err
}

func checksum(body io.Reader) (uint32, int64, error) {
	h := crc32.New(castagnoli)
	n, err := io.CopyBuffer(h, struct{ io.Reader }{body}, make([]byte, 256<<10))
	return h.Sum32(), n, err
}

func (r *reference) checkPlain(body io.Reader) error {
	sum, n, err := checksum(body)
	if err == nil && (sum != r.sum || n != r.content.Size()) {
		err = fmt.Errorf("got %d bytes with the CRC %x, want %d with %x", n, sum, r.content.Size(), r.sum)
	}
	return err
}

func (r *reference) checkZstd(body io.Reader) error {
	frames := bufio.NewScanner(body)
	frames.Buffer(make([]byte, 1<<20), 2*codec.MaxPlain)
	frames.Split(splitFrames)
	var offset int64
	var got, want []byte
	for frames.Scan() {
		key := seenFrame{offset, crc32.Checksum(frames.Bytes(), castagnoli)}
		length, seen := r.frames.Load(key)
		if !seen {
			if got == nil {
				got, want = make([]byte, 0, codec.MaxPlain), make([]byte, codec.MaxPlain)
			}
			plain, err := r.decoder.Decompress(got, frames.Bytes())
			if n, _ := r.content.ReadAt(want[:len(plain)], offset); err != nil || !bytes.Equal(plain, want[:n]) {
				return fmt.Errorf("wrong zstd frame for offset %d (decoder: %v)", offset, err)
			}
			length = len(plain)
			r.frames.Store(key, length)
		}
		offset += int64(length.(int))
	}
	if offset != r.content.Size() {
		return fmt.Errorf("got %d of %d bytes (reader: %v)", offset, r.content.Size(), frames.Err())
	}
	return frames.Err()
}

// splitFrames is a bufio.SplitFunc for zstd frames without checksums (RFC 8878).
func splitFrames(data []byte, _ bool) (int, []byte, error) {
	var h zstd.Header
	if h.Decode(data) != nil {
		return 0, nil, nil
	}
	for at := h.HeaderSize; at+3 <= len(data); {
		block := int(data[at]) | int(data[at+1])<<8 | int(data[at+2])<<16
		size := block >> 3
		if block>>1&3 == 1 { // one byte, repeated
			size = 1
		}
		if at += 3 + size; block&1 == 1 && at <= len(data) {
			return at, data[:at], nil
		}
	}
	return 0, nil, nil
}
