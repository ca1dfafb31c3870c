package delta

import (
	"context"
	"fmt"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/codec"
)

// Encoder makes deltas. It holds about 8 MiB and is not safe for concurrent use. The zero value is ready to use.
type Encoder struct {
	// MinSimilarity, from 0 to 1, is the estimated fraction of the chunks' content that the base must have. Below it,
	// Encode appends nothing.
	MinSimilarity float64

	zstd       codec.DictionaryEncoder
	dictionary []byte
}

// Encode appends to dst a delta of the chunks refs, whose bytes are in plain. index must be complete, and base must be
// able to read the chunks that it lists. A delta may be larger than a frame of the same chunks, so the caller should
// send the smaller one. Errors: ErrLimit, ErrBase, or ctx's error.
func (e *Encoder) Encode(ctx context.Context, dst []byte, index *Index, base Reader, refs []chunk.Ref, plain []byte) (_ []byte, err error) {
	if len(plain) == 0 || len(plain) > MaxPlain || totalLength(refs) != int64(len(plain)) {
		return nil, fmt.Errorf("%w: %d bytes for chunks of %d bytes", ErrLimit, len(plain), totalLength(refs))
	}
	similar, common := index.similar(plain)
	// A receiver whose copy of the base has changed asks for chunks of the base. They cannot be in its dictionary.
	similar = slices.DeleteFunc(similar, func(ref chunk.Ref) bool { return slices.Contains(refs, ref) })
	if float64(common) < e.MinSimilarity*float64(len(plain)) {
		return dst, nil
	}
	if e.dictionary, err = readDictionary(ctx, e.dictionary, base, similar); err != nil {
		return nil, err
	}
	return e.zstd.Compress(appendHeader(dst, len(plain), similar), plain, e.dictionary)
}
