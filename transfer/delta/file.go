package delta

import (
	"context"
	"fmt"
	"io"

	"loggia/transfer/chunk"
	"loggia/transfer/idset"
)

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
