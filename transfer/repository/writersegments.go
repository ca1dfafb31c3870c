package repository

import (
	"context"
	"fmt"
	"slices"
	"time"

	"loggia/transfer/index"
	"loggia/transfer/internal/localindex"
)

// mergeAt is the number of small segments above which a Writer merges its own. Every checkpoint adds one.
const mergeAt = 8

// largeUploadWait is how long the upload of a large segment waits for that of another.
const largeUploadWait = 30 * time.Second

// recordBytes estimates the bytes of a segment for each chunk.
const recordBytes = 48

// Segment makes everything added before the call durable and lists it in segments, together with the adopted packs. It
// returns all current segments of this Writer, oldest first. The segments are built while the last packs upload, and
// are written after them.
func (w *Writer) Segment(ctx context.Context) ([]SegmentRef, error) {
	if err := w.indexing.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer w.indexing.Release(1)

	sent, err := w.sendAll(ctx)
	if err != nil {
		return nil, err
	}

	if err := w.spill(sent); err != nil {
		return nil, err
	}
	replaced, err := w.mergeLocal()
	if err != nil {
		return nil, err
	}

	if err := w.await(ctx, sent); err != nil {
		return nil, err
	}
	if err := w.uploadLocal(ctx, replaced); err != nil {
		return nil, err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	return append([]SegmentRef{}, w.uploaded...), nil
}

// mergeLocal merges the local segments. If there are more than mergeAt segments together with the small uploaded ones,
// it includes those and returns them. They become obsolete once the result is uploaded. The caller must hold
// w.indexing.
func (w *Writer) mergeLocal() (replaced []SegmentRef, err error) {
	w.mu.Lock()
	local, small := w.local, w.small()
	w.mu.Unlock()
	if len(local) == 0 {
		return nil, nil
	}
	if len(local)+len(small) <= mergeAt {
		small = nil
	}
	if len(local)+len(small) == 1 {
		return nil, nil
	}
	return small, w.merge(local, small)
}

// small returns the uploaded segments that are worth merging. The caller must hold w.mu.
func (w *Writer) small() []SegmentRef {
	var small []SegmentRef
	for _, s := range w.uploaded {
		if s.Size < smallSegment {
			small = append(small, s)
		}
	}
	return small
}

// merge replaces the local segments with new ones that also list the packs of small. The caller must hold w.indexing.
func (w *Writer) merge(local, small []SegmentRef) error {
	merged, err := w.mergeSegments(slices.Concat(local, small), index.DefaultSegment, nil)
	if err != nil {
		return err
	}
	defer merged.Close()

	w.mu.Lock()
	defer w.mu.Unlock()
	w.local = refsOf(merged) // they list every pack that local listed
	w.relist()
	return nil
}

// mergeSegments writes the packs of some cached segments to new local ones of up to limit bytes. If keep is not nil, it
// selects the packs.
func (w *Writer) mergeSegments(refs []SegmentRef, limit int64, keep func(index.Pack) bool) (*localindex.List, error) {
	inputs := w.repo.list(refs)
	defer inputs.Close()
	segments := make([]*index.Segment, len(refs))
	chunks := 0
	for i, ref := range refs {
		var err error
		if segments[i], err = inputs.Segment(i); err != nil {
			return nil, err
		}
		chunks += int(ref.Chunks)
	}
	return w.writeSegments(limit, chunks, func(iw *index.Writer) error { return index.Merge(iw, keep, segments...) })
}

// writeSegments puts the segments that fill writes into the cache. They have up to that many chunks together.
func (w *Writer) writeSegments(limit int64, chunks int, fill func(*index.Writer) error) (*localindex.List, error) {
	written, err := w.repo.allocate(int64(chunks)*recordBytes, w.opts.UseCacheReserve)
	if err != nil {
		return nil, err
	}
	defer written()

	iw := index.NewWriter(w.dir, limit)
	defer iw.Abort()
	iw.Expect(chunks)
	if err := fill(iw); err != nil {
		return nil, err
	}
	files, err := iw.Finish()
	if err != nil {
		return nil, err
	}
	return w.repo.local.index.Add(w.opts.Epoch, files)
}

func refsOf(l *localindex.List) []SegmentRef {
	var refs []SegmentRef
	for _, ref := range l.Refs() {
		refs = append(refs, SegmentRef(ref))
	}
	return refs
}

// relist makes lookups search the current segments. The caller must hold w.indexing and w.mu.
func (w *Writer) relist() {
	refs := slices.Concat(w.uploaded, w.local)
	slices.Reverse(refs)
	before := w.listed
	w.listed = w.repo.list(refs)
	before.Close()
}

// uploadLocal uploads the local segments and drops the segments that they replace. The caller must hold w.indexing.
func (w *Writer) uploadLocal(ctx context.Context, replaced []SegmentRef) error {
	w.mu.Lock()
	local := w.local
	w.mu.Unlock()
	if len(local) == 0 {
		return nil
	}
	if err := w.uploadSegments(ctx, local); err != nil {
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	kept := slices.DeleteFunc(slices.Clone(w.uploaded), func(s SegmentRef) bool { return slices.Contains(replaced, s) })
	w.uploaded = append(kept, local...)
	w.local = nil
	w.relist()
	return nil
}

// uploadSegments uploads cached segments. Their files stay in the cache, so that readers need not download them.
func (w *Writer) uploadSegments(ctx context.Context, refs []SegmentRef) error {
	list := w.repo.list(refs)
	defer list.Close()
	for i, ref := range refs {
		s, err := list.Segment(i)
		if err != nil {
			return err
		}
		if ref.Size <= index.DefaultSegment {
			err = w.uploadFromPool(ctx, ref, s)
		} else {
			err = w.uploadLarge(ctx, ref, s)
		}
		if err != nil {
			return err
		}
		w.repo.local.index.Stored(ref.ID)
	}
	return nil
}

func (w *Writer) uploadFromPool(ctx context.Context, ref SegmentRef, s *index.Segment) error {
	buf, err := w.opts.Pool.GetOrReserve(ctx, int(ref.Size), int(ref.Size))
	if err != nil {
		return fmt.Errorf("allocate memory for an index segment: %w", err)
	}
	defer buf.Release()
	return w.uploadSegment(ref, s, buf.Bytes())
}

// uploadLarge uploads a segment that does not fit into a buffer pool. A process does that for one at a time, unless a
// slow store keeps the others waiting.
func (w *Writer) uploadLarge(ctx context.Context, ref SegmentRef, s *index.Segment) error {
	slot := w.repo.local.limits.largeUpload
	select {
	case slot <- struct{}{}:
		defer func() { <-slot }()
	case <-time.After(largeUploadWait):
	case <-ctx.Done():
		return ctx.Err()
	}
	return w.uploadSegment(ref, s, make([]byte, ref.Size))
}

func (w *Writer) uploadSegment(ref SegmentRef, s *index.Segment, buf []byte) error {
	if _, err := s.ReadAt(buf, 0); err != nil {
		return fmt.Errorf("read index segment: %w", err)
	}
	if err := w.put(w.repo.Keys.Segment(ref.Epoch, ref.ID), buf); err != nil {
		return fmt.Errorf("write index segment: %w", err)
	}
	return nil
}

// spillInBackground moves the in-memory index to disk if it is too large. A failure stops the Writer.
func (w *Writer) spillInBackground() {
	if w.indexing.Acquire(w.ctx, 1) != nil {
		return // the Writer has stopped
	}
	defer w.indexing.Release(1)
	if err := w.spillIfLarge(); err != nil {
		w.cancel(err)
	}
}

// spill moves the in-memory index to local segment files, which also list the packs in sent that are still uploading.
// The caller must hold w.indexing.
func (w *Writer) spill(sent []*openPack) error {
	w.mu.Lock()
	all := w.recent.All()
	for _, p := range sent {
		if _, uploading := w.open[p]; uploading && !p.listed {
			all = append(all, index.Listed{Pack: p.as, Directory: p.dir})
		}
	}
	w.mu.Unlock()
	if len(all) == 0 {
		return nil
	}

	chunks := 0
	moved := make(map[index.Pack]bool, len(all))
	for _, p := range all {
		chunks += p.Directory.Chunks()
		moved[p.Pack] = true
	}
	spilled, err := w.writeSegments(index.DefaultSegment, chunks, func(iw *index.Writer) error {
		for _, p := range all {
			if err := iw.Add(p.Pack, p.Directory); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	defer spilled.Close()

	w.mu.Lock()
	defer w.mu.Unlock()
	w.local = append(w.local, refsOf(spilled)...)
	w.relist()
	for _, p := range sent {
		p.listed = true
	}

	// Packs that became durable in the meantime stay in memory.
	meanwhile := w.recent.All()
	w.recent = index.NewMemory()
	for _, p := range meanwhile {
		if !moved[p.Pack] {
			w.recent.Add(p.Pack, p.Directory)
		}
	}
	return nil
}
