package download

import (
	"context"
	"io"
	"slices"

	"loggia/api/fileserver"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
)

// framesWithin returns the fileserver.FrameReader of a file that contains the disk. locate maps an offset of the file to n
// bytes at a guest address, or at -1 if the format adds them.
func (d unbuffered) framesWithin(file io.ReaderAt, locate func(off int64) (guest, n int64)) fileserver.FrameReader {
	return func(p []byte, off int64) (int, []fileserver.Frame, error) {
		guest, n := locate(off)
		if p = p[:min(int64(len(p)), n)]; guest < 0 {
			return fileserver.ReadPlain(file, p, off)
		}
		return d.readFrames(p, guest)
	}
}

// readFrames is a fileserver.FrameReader of guest bytes. The range must lie within the disk.
func (d unbuffered) readFrames(p []byte, off int64) (int, []fileserver.Frame, error) {
	n, err := d.blockLength(off, int64(len(p)))
	if err != nil {
		return 0, nil, damaged(err)
	}
	b, err := d.newBlock(d.ctx, d.root, p[:n], off)
	if err != nil {
		return 0, nil, damaged(err)
	}
	out := &passthrough{block: b}
	if err := d.fill(d.ctx, b, out); err != nil {
		return 0, nil, damaged(err)
	}
	slices.SortFunc(out.frames, func(a, b fileserver.Frame) int { return a.Offset - b.Offset })
	return int(n), out.frames, nil
}

// blockLength ends a block where a frame begins, so that no frame is split between this block and the next.
func (d unbuffered) blockLength(off, limit int64) (int64, error) {
	if off+limit >= d.Size() {
		return limit, nil
	}
	var ids []chunk.ID
	var starts []int64
	from := off + max(limit-frame.DefaultTarget, limit/2)
	err := manifest.Extents(d.ctx, d, d.root, from, off+limit+1-from, func(x manifest.Extent) error {
		if !x.Entry.Hole() && x.Skip == 0 && x.Offset > off {
			ids, starts = append(ids, x.Entry.ID), append(starts, x.Offset-off)
		}
		return nil
	})
	if err != nil || len(ids) == 0 {
		return limit, err
	}
	var length int64
	err = d.withReplica(d.ctx, demand{}, func(_ context.Context, local *replica) error {
		if local.view == nil {
			return nil
		}
		return local.view.LookupAll(ids, func(i int, loc index.Location) error {
			if loc.PlainOffset == 0 {
				length = max(length, starts[i])
			}
			return nil
		})
	})
	if length == 0 {
		length = limit
	}
	return length, err
}

// passthrough fills a block, but leaves a frame compressed if the block holds its chunks in the same order.
// Such a frame was verified by its id, and its chunks when it was stored.
type passthrough struct {
	*block
	frames []fileserver.Frame
}

// Frame implements serve.FrameWriter.
func (w *passthrough) Frame(refs []chunk.Ref, stored []byte) error {
	if h, err := frame.ParseHeader(stored); err == nil && slices.Equal(h.Transforms, []frame.Transform{frame.Zstd}) {
		payload := stored[h.Size():]
		if at, ok := w.position(refs); ok && len(payload) <= int(h.Plain) {
			copy(w.p[at:], payload)
			w.frames = append(w.frames, fileserver.Frame{Offset: int(at), Length: int(h.Plain), Stored: len(payload)})
			w.skip(refs, at)
		}
	}
	if !slices.ContainsFunc(refs, func(ref chunk.Ref) bool { return w.wanted[ref.ID] }) {
		return nil
	}
	return w.block.Frame(refs, stored)
}

// position finds where the block needs all of these chunks, whole and adjacent.
func (w *passthrough) position(refs []chunk.Ref) (int64, bool) {
	if len(refs) == 0 || len(w.extents[refs[0].ID]) == 0 {
		return 0, false
	}
	start := w.extents[refs[0].ID][0].Offset
	at := start
	for _, ref := range refs {
		if !w.wanted[ref.ID] || !slices.ContainsFunc(w.extents[ref.ID], func(x manifest.Extent) bool {
			return x.Offset == at && x.Length == int64(ref.Length)
		}) {
			return 0, false
		}
		at += int64(ref.Length)
	}
	return start - w.off, true
}

// skip removes the extents that a frame at this position covers. A chunk that also occurs elsewhere stays wanted.
func (w *passthrough) skip(refs []chunk.Ref, at int64) {
	at += w.off
	for _, ref := range refs {
		rest := slices.DeleteFunc(w.extents[ref.ID], func(x manifest.Extent) bool { return x.Offset == at })
		if w.extents[ref.ID] = rest; len(rest) == 0 {
			delete(w.wanted, ref.ID)
		}
		at += int64(ref.Length)
	}
}
