package download

import (
	"context"
	"fmt"
	"io"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
	"loggia/transfer/serve"
)

// block is a range of guest bytes that is being read. As a serve.FrameWriter it copies verified chunks into p.
type block struct {
	fallback
	p       []byte
	off     int64
	ids     []chunk.ID // in disk order
	extents map[chunk.ID][]manifest.Extent
}

// readAt reads guest bytes like io.ReaderAt.
func (s *replicaSet) readAt(ctx context.Context, root manifest.Root, p []byte, off int64) (int, error) {
	n := int(max(0, min(int64(len(p)), root.Length-off)))
	b, err := s.newBlock(ctx, root, p[:n], min(off, root.Length))
	if err == nil {
		err = s.fill(ctx, b, b)
	}
	switch {
	case err != nil:
		return 0, err
	case n < len(p):
		return n, io.EOF
	}
	return n, nil
}

// newBlock lists the chunks of a range and clears its holes.
func (s *replicaSet) newBlock(ctx context.Context, root manifest.Root, p []byte, off int64) (*block, error) {
	b := &block{p: p, off: off, extents: map[chunk.ID][]manifest.Extent{}}
	b.decoder, b.wanted, b.use = s.reader.o.Serve.Decoder, map[chunk.ID]bool{}, b.copyChunk
	return b, manifest.Extents(ctx, s, root, off, int64(len(p)), func(x manifest.Extent) error {
		id := x.Entry.ID
		if x.Entry.Hole() {
			clear(p[x.Offset-off:][:x.Length])
			return nil
		}
		if !b.wanted[id] {
			b.ids = append(b.ids, id)
		}
		b.wanted[id], b.extents[id] = true, append(b.extents[id], x)
		return nil
	})
}

func (b *block) copyChunk(id chunk.ID, data []byte) error {
	for _, x := range b.extents[id] {
		if int64(x.Skip)+x.Length > int64(len(data)) {
			return fmt.Errorf("%w: chunk %s has %d bytes", repository.ErrDamaged, id.Short(), len(data))
		}
		copy(b.p[x.Offset-b.off:], data[x.Skip:][:x.Length])
	}
	return nil
}

// fill sends the frames of a block to w, which must account for every chunk.
func (s *replicaSet) fill(ctx context.Context, b *block, w serve.FrameWriter) error {
	o := s.reader.o.Serve
	o.Encoder = nil // partly wanted frames are decoded right away
	err := s.sendFrames(ctx, b.ids, o, w)
	if err == nil && len(b.wanted) > 0 {
		err = fmt.Errorf("read disk at %d: %w, and no other replica has a good copy", b.off, repository.ErrDamaged)
	}
	return err
}
