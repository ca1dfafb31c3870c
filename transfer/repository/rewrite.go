package repository

import (
	"context"
	"errors"
	"os"

	"loggia/internal/digest"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// Packs calls fn for every pack that the Writer's uploaded segments list.
func (w *Writer) Packs(ctx context.Context, fn func(index.Pack, *pack.Directory) error) error {
	if err := w.indexing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer w.indexing.Release(1)
	w.mu.RLock()
	own := w.uploaded
	w.mu.RUnlock()
	for _, s := range own {
		if err := s.open.Packs(fn); err != nil {
			return err
		}
	}
	return nil
}

// Rewrite merges the Writer's segments with the live segments of v whose indexes in v.Refs are given in which. It omits
// the packs for which keep returns false. It returns the segments to add to and remove from the cluster state. Call it
// after Segment.
func (w *Writer) Rewrite(ctx context.Context, v *View, which []int,
	keep func(index.Pack) bool) (add []SegmentRef, remove []digest.Digest, err error) {
	if err := w.indexing.Acquire(ctx, 1); err != nil {
		return nil, nil, err
	}
	defer w.indexing.Release(1)
	var all []*index.Segment
	w.mu.RLock()
	for _, s := range w.uploaded {
		all = append(all, s.open)
	}
	w.mu.RUnlock()
	for _, i := range which {
		all = append(all, v.segments[i])
		remove = append(remove, v.refs[i].ID)
	}
	iw := index.NewWriter(w.dir, 0)
	defer iw.Abort()
	if err := index.Merge(iw, keep, all...); err != nil {
		return nil, nil, err
	}
	files, err := iw.Finish()
	if err != nil {
		return nil, nil, err
	}
	add, err = w.uploadFiles(ctx, files)
	return add, remove, err
}

// uploadFiles uploads finished segments and moves their files into the cache.
func (w *Writer) uploadFiles(ctx context.Context, files []index.File) (refs []SegmentRef, err error) {
	made, err := openLocal(files)
	if err != nil {
		return nil, err
	}
	defer func() {
		for _, s := range made {
			err = errors.Join(err, s.open.Close())
		}
	}()
	for _, s := range made {
		ref := SegmentRef{Epoch: w.opts.Epoch, ID: s.file.ID, Size: s.file.Size, Chunks: int64(s.file.Chunks)}
		if err := w.uploadSegment(ctx, ref, s.open); err != nil {
			return nil, err
		}
		// Cache the file so that readers need not download it.
		if os.Rename(s.file.Path, w.repo.segmentPath(ref.ID)) == nil {
			w.repo.markVerified(ref.ID)
		}
		refs = append(refs, ref)
	}
	return refs, nil
}

// PutCondemned writes a list of objects marked for deletion under the Writer's epoch and returns its digest.
func (w *Writer) PutCondemned(ctx context.Context, list []byte) (digest.Digest, error) {
	id := digest.Of(list)
	if err := ctx.Err(); err != nil {
		return id, err
	}
	return id, w.put(w.repo.Keys.Condemned(w.opts.Epoch, id), list)
}
