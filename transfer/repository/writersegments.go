package repository

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/index"
)

// mergeAt is the number of small segments above which a Writer merges its own. Every checkpoint adds one, and each adds
// a read to every lookup.
const mergeAt = 8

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
	refs := make([]SegmentRef, len(w.uploaded))
	for i, s := range w.uploaded {
		refs[i] = s.ref
	}
	return refs, nil
}

// mergeLocal merges the local segments. If there are more than mergeAt segments together with the small uploaded ones,
// it includes those and returns them. They become obsolete once the result is uploaded. The caller must hold
// w.indexing.
func (w *Writer) mergeLocal() (replaced []ownSegment, err error) {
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
func (w *Writer) small() []ownSegment {
	var small []ownSegment
	for _, s := range w.uploaded {
		if s.ref.Size < index.DefaultSegment/2 {
			small = append(small, s)
		}
	}
	return small
}

// merge replaces the local segments with new ones that also list the packs of small. The caller must hold w.indexing.
func (w *Writer) merge(local []localSegment, small []ownSegment) error {
	var all []*index.Segment
	for _, s := range local {
		all = append(all, s.open)
	}
	for _, s := range small {
		all = append(all, s.open)
	}

	iw := index.NewWriter(w.dir, 0)
	defer iw.Abort()
	if err := index.Merge(iw, nil, all...); err != nil {
		return err
	}
	files, err := iw.Finish()
	if err != nil {
		return err
	}

	merged, err := openLocal(files)
	if err != nil {
		return err
	}

	w.mu.Lock()
	w.local = merged // they list every pack that local listed
	w.mu.Unlock()

	for _, s := range local {
		s.open.Close()
		if !slices.ContainsFunc(merged, func(m localSegment) bool { return m.file.ID == s.file.ID }) {
			os.Remove(s.file.Path)
		}
	}
	return nil
}

// uploadLocal uploads the local segments and drops the segments that they replace. The caller must hold w.indexing.
func (w *Writer) uploadLocal(ctx context.Context, replaced []ownSegment) error {
	w.mu.Lock()
	local := w.local
	w.mu.Unlock()

	var done []ownSegment
	for _, s := range local {
		ref := SegmentRef{Epoch: w.opts.Epoch, ID: s.file.ID, Size: s.file.Size, Chunks: int64(s.file.Chunks)}
		if err := w.uploadSegment(ctx, ref, s.open); err != nil {
			return err
		}
		// Cache the file so that readers need not download it. It may already be there after an earlier partial
		// failure.
		_ = os.Rename(s.file.Path, w.repo.segmentPath(ref.ID))
		done = append(done, ownSegment{ref: ref, open: s.open})
	}

	gone := make(map[digest.Digest]bool)
	for _, s := range replaced {
		gone[s.ref.ID] = true
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	kept := make([]ownSegment, 0, len(w.uploaded)+len(done))
	for _, s := range w.uploaded {
		if !gone[s.ref.ID] {
			kept = append(kept, s)
		}
	}
	w.uploaded = append(kept, done...)
	w.local = w.local[len(local):]

	for _, s := range replaced {
		s.open.Close()
	}
	return nil
}

func (w *Writer) uploadSegment(ctx context.Context, ref SegmentRef, s *index.Segment) error {
	buf, err := w.opts.Pool.GetOrReserve(ctx, int(ref.Size), int(ref.Size))
	if err != nil {
		return fmt.Errorf("allocate memory for an index segment: %w", err)
	}
	defer buf.Release()
	if _, err := s.ReadAt(buf.Bytes(), 0); err != nil {
		return fmt.Errorf("read index segment: %w", err)
	}
	if err := w.put(w.repo.Keys.Segment(ref.Epoch, ref.ID), buf.Bytes()); err != nil {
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

	iw := index.NewWriter(w.dir, 0)
	defer iw.Abort()
	chunks := 0
	moved := make(map[index.Pack]bool, len(all))
	for _, p := range all {
		chunks += p.Directory.Chunks()
		moved[p.Pack] = true
	}
	iw.Expect(chunks)
	for _, p := range all {
		if err := iw.Add(p.Pack, p.Directory); err != nil {
			return err
		}
	}

	files, err := iw.Finish()
	if err != nil {
		return err
	}
	local, err := openLocal(files)
	if err != nil {
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.local = append(w.local, local...)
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

func openLocal(files []index.File) ([]localSegment, error) {
	var out []localSegment
	for _, f := range files {
		s, err := index.OpenFile(f.Path)
		if err != nil {
			for _, l := range out {
				err = errors.Join(err, l.open.Close())
			}
			return nil, err
		}
		out = append(out, localSegment{f, s})
	}
	return out, nil
}
