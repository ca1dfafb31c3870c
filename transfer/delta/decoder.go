package delta

import (
	"context"
	"fmt"
	"io"

	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
	"loggia/transfer/idset"
)

// Decoder rebuilds chunks from deltas. It holds at most 4 MiB, whatever the input, and is not safe for concurrent use.
// The zero value is ready to use.
type Decoder struct {
	zstd       codec.DictionaryDecoder
	dictionary []byte
	plain      []byte
	hasher     chunk.Hasher
}

// Decode returns the bytes of the chunks refs, each verified against its id. They are valid until the next call.
// Errors: ErrBase, ErrCorrupt, ErrVersion, ErrLimit, or ctx's error.
func (d *Decoder) Decode(ctx context.Context, encoded []byte, refs []chunk.Ref, base Reader) ([]byte, error) {
	length, similar, payload, err := parse(encoded)
	if err != nil {
		return nil, err
	}
	if totalLength(refs) != int64(length) || hasEmpty(refs) {
		return nil, fmt.Errorf("%w: it holds %d bytes, its chunks have %d", ErrCorrupt, length, totalLength(refs))
	}
	if d.dictionary, err = readDictionary(ctx, d.dictionary, base, similar); err != nil {
		return nil, err
	}
	room := length + frame.Slack
	d.plain = resize(d.plain, room)
	plain, err := d.zstd.Decompress(d.plain[:0:room], payload, d.dictionary)
	if err == nil && len(plain) != length {
		err = fmt.Errorf("it decompresses to %d bytes, not %d", len(plain), length)
	}
	if err == nil {
		err = d.verify(refs, plain)
	}
	if err == nil {
		return plain, nil
	}
	// Hash the base only to find out whether it or the delta is corrupt.
	if damage := d.verify(similar, d.dictionary[padding:]); damage != nil {
		return nil, fmt.Errorf("%w: %w", ErrBase, damage)
	}
	return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
}

func (d *Decoder) verify(refs []chunk.Ref, data []byte) error {
	d.hasher.Reset()
	for _, ref := range refs {
		d.hasher.Add(data[:ref.Length])
		data = data[ref.Length:]
	}
	for i, id := range d.hasher.IDs() {
		if id != refs[i].ID {
			return fmt.Errorf("chunk %s does not match its digest", refs[i].ID.Short())
		}
	}
	return nil
}

// FileReader is a Reader of a local disk image. It is safe for concurrent use.
type FileReader struct {
	Disk    io.ReaderAt
	Offsets *idset.Set // chunk id -> offset in Disk
}

// ReadChunks implements Reader.
func (f FileReader) ReadChunks(_ context.Context, refs []chunk.Ref, dst []byte) error {
	for _, ref := range refs {
		offset, ok, err := f.Offsets.Get(ref.ID)
		if err != nil {
			return err
		}
		if !ok {
			return fmt.Errorf("the seed has no chunk %s", ref.ID.Short())
		}
		if n, err := f.Disk.ReadAt(dst[:ref.Length], int64(offset)); n < int(ref.Length) {
			return fmt.Errorf("read chunk %s from the seed: %w", ref.ID.Short(), err)
		}
		dst = dst[ref.Length:]
	}
	return nil
}
