package codec

import (
	"fmt"

	"github.com/klauspost/compress/zstd"
)

// dictionaryWindow is the longest distance of a match: enough for a frame and a dictionary of three times its size.
const dictionaryWindow = 2 << 20

// DictionaryEncoder compresses with zstd at its default level, each input against its own raw dictionary. It holds
// about 6 MiB and is not safe for concurrent use. The zero value is ready to use.
type DictionaryEncoder struct{ enc *zstd.Encoder }

// Compress appends one zstd frame without a dictionary id to dst. The dictionary must have at least 8 bytes.
func (e *DictionaryEncoder) Compress(dst, src, dictionary []byte) (_ []byte, err error) {
	raw := zstd.WithEncoderDictRaw(0, dictionary)
	if e.enc == nil {
		e.enc, err = zstd.NewWriter(nil, raw, zstd.WithEncoderLevel(zstd.SpeedDefault), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(dictionaryWindow), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
	}
	if err != nil {
		return nil, fmt.Errorf("create zstd encoder: %w", err)
	}
	// The streaming interface indexes the dictionary once. EncodeAll would do it again, in a second set of tables.
	out := &appender{dst}
	if err := e.enc.ResetWithOptions(out, raw); err != nil {
		return nil, fmt.Errorf("set zstd dictionary: %w", err)
	}
	if _, err := e.enc.Write(src); err != nil {
		return nil, err
	}
	err = e.enc.Close()
	return out.b, err
}

type appender struct{ b []byte }

func (a *appender) Write(p []byte) (int, error) {
	a.b = append(a.b, p...)
	return len(p), nil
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
