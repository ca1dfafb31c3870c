package download

import (
	"context"
	"fmt"
	"io"

	"loggia/api/fileserver"
	"loggia/internal/admission"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

// block is a range of a disk or file that is being read into p.
type block struct {
	p           []byte
	extents     []manifest.Extent // the data, in order, with offsets relative to p; for passthrough, also some beyond p
	alone       bool              // see replicaSet.readsAlone
	passthrough bool              // whether frames may stay compressed
	ahead       func() []chunk.ID // lists the chunks that follow; may be nil

	// The results of fill, as in fileserver.FrameReader.
	length int64
	frames []fileserver.Frame
	lead   int64 // leading bytes from the end of a frame, which the previous block may have taken whole
}

// add lists an extent at an offset of the block, or clears it if it is a hole.
func (b *block) add(x manifest.Extent, at int64) {
	x.Offset = at
	if x.Entry.Hole() {
		clear(b.target(x))
	} else {
		b.extents = append(b.extents, x)
	}
}

// target returns the part of p that an extent covers.
func (b *block) target(x manifest.Extent) []byte {
	end := int64(len(b.p))
	return b.p[min(x.Offset, end):min(x.Offset+x.Length, end)]
}

func (b *block) copyChunk(x manifest.Extent, data []byte) error {
	if int64(x.Skip)+x.Length > int64(len(data)) {
		return fmt.Errorf("%w: chunk %s has %d bytes", repository.ErrDamaged, x.Entry.ID.Short(), len(data))
	}
	copy(b.target(x), data[x.Skip:])
	return nil
}

// readAt reads guest bytes like io.ReaderAt.
func (s *replicaSet) readAt(ctx context.Context, root manifest.Root, p []byte, off int64) (int, error) {
	n := max(0, min(int64(len(p)), root.Length-off))
	b := &block{p: p[:n], alone: s.readsAlone()}
	err := manifest.Extents(ctx, s, root, min(off, root.Length), n, func(x manifest.Extent) error {
		b.add(x, x.Offset-off)
		return nil
	})
	if err == nil {
		err = s.fill(ctx, b)
	}
	switch {
	case err != nil:
		return 0, err
	case int(n) < len(p):
		return int(n), io.EOF
	}
	return int(n), nil
}

// readsAlone reports that no other reader would profit from the cache. Frames then pass through reused memory, and only
// those that are partly needed are cached, because the next block probably needs the rest.
func (s *replicaSet) readsAlone() bool {
	cache := s.reader.cache
	if cache.disk != nil { // later readers will
		return false
	}
	return cache.limit == 0 || cache.soleReader(s) && s.disk.Stored > cache.limit
}

// fill reads the extents of a block. It never waits for a client.
func (s *replicaSet) fill(ctx context.Context, b *block) error {
	b.length = int64(len(b.p))
	if len(b.extents) == 0 {
		return nil
	}
	r := s.reader
	r.requests.Add(1)
	defer r.requests.Add(-1)
	slot, err := r.batchSlots.Acquire(ctx, admission.RequestFor(ctx, 1))
	if err != nil {
		return err
	}
	defer slot.Release()
	return s.withReplica(ctx, demand{chunks: len(b.extents), waitForStore: true}, func(ctx context.Context, local *replica) error {
		if local.view != nil {
			from := blockReader{cachedView: cachedView{View: local.view.View, reader: r, row: local.row}, block: b}
			if err := from.read(ctx); !repository.Unreadable(err) {
				return err
			}
		}
		slot.Release() // a wait for another region must not delay reads from this one
		return local.fillDamaged(ctx, b)
	})
}

// fillDamaged reads a block from a replica that lacks some of it. It reports the damage and reads around it.
func (c *replica) fillDamaged(ctx context.Context, b *block) error {
	b.length = int64(len(b.p))
	b.frames = nil

	var ids []chunk.ID
	extents := map[chunk.ID][]manifest.Extent{}
	o := c.reader.o.Serve
	w := &fallback{
		decoder: o.Decoder,
		wanted:  map[chunk.ID]bool{},
		use: func(id chunk.ID, data []byte) error {
			for _, x := range extents[id] {
				if err := b.copyChunk(x, data); err != nil {
					return err
				}
			}
			return nil
		},
	}

	for _, x := range b.extents {
		if id := x.Entry.ID; x.Offset < b.length {
			if !w.wanted[id] {
				ids = append(ids, id)
			}
			w.wanted[id] = true
			extents[id] = append(extents[id], x)
		}
	}

	o.Encoder = nil // partly wanted frames are decoded right away
	err := c.sendFrames(ctx, frameRead{want: ids, ahead: b.ahead}, o, w)
	if err == nil && len(w.wanted) > 0 {
		err = fmt.Errorf("read %d chunks: %w, and no other replica has a good copy", len(w.wanted), repository.ErrDamaged)
	}
	return err
}
