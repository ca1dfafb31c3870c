package repository

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"

	"loggia/blobstore"
	"loggia/blobstore/monitor"
	"loggia/internal/uncached"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

const parallelAdoptions = 8

// Adopted counts the packs that Adopt took over, and the objects that it rejected.
type Adopted struct {
	Packs  int
	Chunks int64
	Stored int64 // bytes of the frames
	Bad    int   // objects that are unreadable, or not valid packs for their key; they are left untouched
}

// Adopt takes over the packs of the epochs that this lease supersedes. Their chunks then count as present, and Segment
// lists them. A pack is adopted only if all of it matches the digest in its key, because no scrub sees it before the
// commit. A data pack that a recent resumption has verified is not read again.
//
// skip, if not nil, reports whether a key is marked for deletion. If the store's listing omits a pack, its chunks are
// merely sent again.
func (w *Writer) Adopt(ctx context.Context, epochs []uint64, skip func(key string) bool) (Adopted, error) {
	var total Adopted
	w.repo.local.leftovers.expire()
	for _, epoch := range epochs {
		if epoch == w.opts.Epoch {
			return total, fmt.Errorf("adopt epoch %d: it is this writer's own", epoch)
		}
		for _, kind := range []pack.Kind{pack.Data, pack.Nodes} {
			found, err := w.adoptPacks(ctx, kind, epoch, skip)
			if err != nil {
				return total, fmt.Errorf("adopt epoch %d: %w", epoch, err)
			}
			total.Packs += found.Packs
			total.Chunks += found.Chunks
			total.Stored += found.Stored
			total.Bad += found.Bad
		}
	}
	return total, nil
}

func (w *Writer) adoptPacks(ctx context.Context, kind pack.Kind, epoch uint64, skip func(string) bool) (Adopted, error) {
	var mu sync.Mutex
	var found Adopted
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(w.repo.ReadPath().Requests(parallelAdoptions))

	dir := w.repo.Keys.Packs(kind, epoch)
	w.repo.requests.Add(1)
	err := w.repo.Store.List(gctx, dir, "", func(info blobstore.Info) error {
		if skip != nil && skip(info.Key) {
			return nil
		}
		g.Go(func() error {
			one, err := w.adoptPack(gctx, kind, epoch, info)
			mu.Lock()
			defer mu.Unlock()
			found.Packs += one.Packs
			found.Chunks += one.Chunks
			found.Stored += one.Stored
			found.Bad += one.Bad
			return err
		})
		return nil
	})

	if gerr := g.Wait(); gerr != nil {
		err = gerr
	}
	if err != nil {
		return found, err
	}

	if err := w.indexing.Acquire(ctx, 1); err != nil {
		return found, err
	}
	defer w.indexing.Release(1)
	return found, w.spillIfLarge()
}

// AdoptPack takes over one pack of any epoch, which the caller has verified and which is not marked for deletion.
func (w *Writer) AdoptPack(p index.Pack, dir *pack.Directory) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.failed(); err != nil {
		return err
	}
	w.recent.Add(p, dir)
	if w.recent.Chunks() > spillChunks {
		w.work.Go(w.spillInBackground)
	}
	return nil
}

// adoptPack counts an invalid or unreadable pack as Bad. An error would recur in every later attempt.
func (w *Writer) adoptPack(ctx context.Context, kind pack.Kind, epoch uint64, info blobstore.Info) (Adopted, error) {
	id, err := name(info.Key, w.repo.Keys.Packs(kind, epoch))
	if err != nil {
		return Adopted{Bad: 1}, nil
	}
	p := index.Pack{Kind: kind, Epoch: epoch, ID: id, Size: info.Size}
	ctx = monitor.Optional(ctx)
	dir, err := w.repo.ReadDirectory(uncached.Require(ctx), p)
	if err == nil && !w.opts.AdoptUnverified {
		err = w.repo.verifyLeftover(ctx, p, dir)
	}
	switch {
	case w.repo.ObjectFault(ctx, err), w.repo.ObjectDenied(ctx, err), err == nil && dir.Kind != kind:
		return Adopted{Bad: 1}, nil
	case err != nil:
		return Adopted{}, err
	}
	one := Adopted{Packs: 1, Chunks: int64(dir.Chunks()), Stored: dir.DataSize()}
	return one, w.AdoptPack(p, dir)
}

func (w *Writer) spillIfLarge() error {
	w.mu.Lock()
	large := w.recent.Chunks() > spillChunks
	w.mu.Unlock()
	if !large {
		return nil
	}
	return w.spill(nil)
}

// ReadDirectory reads a pack's directory and verifies it against the pack's id. It returns ErrDamaged, ErrMissing or a
// store error.
func (r *Repository) ReadDirectory(ctx context.Context, p index.Pack) (*pack.Directory, error) {
	key := r.Keys.Pack(p.Kind, p.Epoch, p.ID)
	dir, err := pack.ReadDirectory(ctx, p.ID, p.Size, func(ctx context.Context, off, n int64) ([]byte, error) {
		r.requests.Add(1)
		body, err := r.Store.Get(ctx, key, off, n)
		if err != nil {
			return nil, readError(key, err)
		}
		defer body.Close()
		b := make([]byte, n)
		if _, err := io.ReadFull(body, b); err != nil {
			return nil, readError(key, err)
		}
		return b, nil
	})
	for _, bad := range []error{pack.ErrCorrupt, pack.ErrVersion, pack.ErrLimit, pack.ErrMismatch} {
		if errors.Is(err, bad) {
			return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
		}
	}
	return dir, err
}
