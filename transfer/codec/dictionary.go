package codec

import (
	"fmt"

	"github.com/klauspost/compress/zstd"
)

// frameStart is zstd's magic, a descriptor that announces 4 bytes of content size, and a window of 4 MiB.
const frameStart = "\x28\xb5\x2f\xfd\x80\x60"

// DictionaryEncoder compresses in the zstd format, each input against its own raw dictionary. It holds about 1 MiB and a
// copy of both, and is not safe for concurrent use. The zero value is ready to use.
//
// It does not use the zstd library's encoder, which hashes every position of each new dictionary twice. That takes twice
// as long as the compression.
type DictionaryEncoder struct{ state *dictionaryState }

type dictionaryState struct {
	matcher   matcher
	blocks    blockWriter
	sequences []sequence
}

// Compress appends one zstd frame without a dictionary id to dst. The dictionary has at least 8 bytes. Neither it nor
// src may exceed MaxPlain.
func (e *DictionaryEncoder) Compress(dst, src, dictionary []byte) ([]byte, error) {
	if len(dictionary) < 8 || max(len(dictionary), len(src)) > MaxPlain {
		return nil, fmt.Errorf("compress %d bytes with a dictionary of %d: the limit is %d for each, and a dictionary needs 8",
			len(src), len(dictionary), MaxPlain)
	}
	if e.state == nil {
		e.state = new(dictionaryState)
	}
	s := e.state
	s.matcher.reset(dictionary, src)
	dst = appendUint(append(dst, frameStart...), uint64(len(src)), 4)
	for start, last := len(dictionary), false; !last; start += maxBlock {
		end := min(start+maxBlock, len(s.matcher.data))
		s.sequences, last = s.matcher.find(s.sequences[:0], start, end), end == len(s.matcher.data)
		dst = s.blocks.append(dst, s.matcher.data[start:end], s.sequences, last)
	}
	return dst, nil
}

// DictionaryDecoder reverses DictionaryEncoder. It is not safe for concurrent use. The zero value is ready to use.
type DictionaryDecoder struct{ dec *Decoder }

// Decompress is Decoder.Decompress with a raw dictionary.
func (d *DictionaryDecoder) Decompress(dst, src, dictionary []byte) (_ []byte, err error) {
	if d.dec == nil {
		if d.dec, err = NewDecoder(1); err != nil {
			return nil, err
		}
	}
	if err := d.dec.dec.ResetWithOptions(nil, zstd.WithDecoderDictRaw(0, dictionary)); err != nil {
		return nil, fmt.Errorf("set zstd dictionary: %w", err)
	}
	return d.dec.Decompress(dst, src)
}
