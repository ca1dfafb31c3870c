package repository

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"loggia/blobstore"
	"loggia/blobstore/monitor"
	"loggia/internal/digest"
	"loggia/internal/uncached"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// ObjectFault reports whether the error of a read is due to the object, and not to the store as a whole: the object is
// missing or corrupt, or its reads fail while the store's monitor can read similar objects. Without a monitor, the store's
// identity must be readable. A bucket's refusal is no such fault: a policy, a download cap or a disabled key leaves the
// object intact.
func (r *Repository) ObjectFault(ctx context.Context, err error) bool {
	switch {
	case err == nil || ctx.Err() != nil, errors.Is(err, ErrIndexUnavailable), errors.Is(err, ErrIndexSpace), blobstore.Unwritable(err):
		return false
	case Unreadable(err):
		return true
	case errors.Is(err, blobstore.ErrUnavailable), errors.Is(err, fs.ErrPermission):
		if m := monitor.Of(r.Store); m != nil {
			return m.CheckReads(ctx) == nil
		}
		_, err = ReadIdentity(ctx, r.Store)
		return err == nil
	}
	return false
}

// ObjectDenied reports whether the store refuses to read one object, but delivers its identity. A caller that can do
// without the object may continue. It must not count the object as lost.
func (r *Repository) ObjectDenied(ctx context.Context, err error) bool {
	if !errors.Is(err, blobstore.ErrForbidden) {
		return false
	}
	_, err = ReadIdentity(ctx, r.Store)
	return err == nil
}

func frameLocation(p index.Pack, f pack.Frame) index.Location {
	return index.Location{
		Kind:        p.Kind,
		Epoch:       p.Epoch,
		Pack:        p.ID,
		PackSize:    p.Size,
		FrameID:     f.ID,
		FrameOffset: f.Offset,
		FrameStored: f.Stored,
		FramePlain:  f.Plain,
	}
}

// VerifyPack reads a pack from the store, never from a cache, and verifies every byte against the pack's id. It returns
// ErrDamaged, ErrMissing or a store error.
func (r *Repository) VerifyPack(ctx context.Context, p index.Pack) error {
	dir, err := r.ReadDirectory(uncached.Require(ctx), p)
	if err != nil {
		return err
	}
	return r.verifyListed(ctx, p, dir)
}

// VerifyFrames is like VerifyPack, but reads only the frames at locs.
func (r *Repository) VerifyFrames(ctx context.Context, locs []index.Location) error {
	discard := func(index.Location, []byte, []byte) error { return nil }
	return r.Over(r.Store).ReadFrames(uncached.Require(ctx), locs, ReadOptions{}, discard)
}

// verifyListed verifies all frames that a pack's directory lists.
func (r *Repository) verifyListed(ctx context.Context, p index.Pack, dir *pack.Directory) error {
	locs := make([]index.Location, len(dir.Frames))
	for i, f := range dir.Frames {
		locs[i] = frameLocation(p, f)
	}
	return r.VerifyFrames(ctx, locs)
}

// ReadBack makes everything that was added durable, like Segment, and verifies the Writer's packs in the store.
func (w *Writer) ReadBack(ctx context.Context) error {
	if _, err := w.Segment(ctx); err != nil {
		return err
	}
	return w.Packs(ctx, func(p index.Pack, _ *pack.Directory) error {
		if err := w.repo.VerifyPack(ctx, p); err != nil {
			return fmt.Errorf("read back a new pack: %w", err)
		}
		return nil
	})
}

// Replaces reports whether the view has an intact copy of every needed chunk of a pack that it does not list. It reads
// those copies, except for the frames in verified, to which it adds. bad is the view's pack whose read failed, if any.
func (v *View) Replaces(ctx context.Context, dir *pack.Directory, needed func(chunk.ID) (bool, error),
	verified *idset.Set) (ok bool, bad *index.Pack, err error) {
	var ids []chunk.ID
	for _, f := range dir.Frames {
		for _, ref := range f.Chunks {
			if is, err := needed(ref.ID); err != nil {
				return false, nil, err
			} else if is {
				ids = append(ids, ref.ID)
			}
		}
	}

	frameKey := func(loc index.Location) chunk.ID {
		return digest.Of(fmt.Append(nil, v.packKey(loc), " ", loc.FrameOffset))
	}
	found := 0
	unread := map[index.Pack][]index.Location{}
	err = v.LookupAll(ids, func(_ int, loc index.Location) error {
		found++
		_, known, err := verified.Get(frameKey(loc))
		if !known {
			unread[loc.In()] = append(unread[loc.In()], loc)
		}
		return err
	})
	if err != nil || found < len(ids) {
		return false, nil, err
	}

	for p, locs := range unread {
		err := v.verifyDirectoryOnce(ctx, p, verified)
		if err == nil {
			err = v.VerifyFrames(ctx, locs)
		}
		if v.ObjectFault(ctx, err) {
			return false, &p, nil
		} else if err != nil {
			return false, nil, err
		}
		for _, loc := range locs {
			if err := verified.Add(frameKey(loc), 0); err != nil {
				return false, nil, err
			}
		}
	}
	return true, nil, nil
}

// verifyDirectoryOnce reads a pack's directory unless verified has it. Without it, the pack could not be indexed again.
func (v *View) verifyDirectoryOnce(ctx context.Context, p index.Pack, verified *idset.Set) error {
	key := digest.Of([]byte(v.Keys.Pack(p.Kind, p.Epoch, p.ID)))
	if _, known, err := verified.Get(key); known || err != nil {
		return err
	}
	if _, err := v.ReadDirectory(uncached.Require(ctx), p); err != nil {
		return err
	}
	return verified.Add(key, 0)
}

// PacksOf returns the packs from which the view reads a disk's chunks and trees. If a chunk is not in the index or a tree
// is unreadable, it returns such an error, together with the pack of the unreadable node if there is one.
func (v *View) PacksOf(ctx context.Context, root, table chunk.ID) ([]index.Pack, error) {
	var packs []index.Pack
	seen := map[index.Pack]bool{}
	found := func(_ chunk.ID, loc index.Location) error {
		p := loc.In()
		if len(packs) > 0 && packs[len(packs)-1] == p || seen[p] {
			return nil
		}
		packs = append(packs, p)
		seen[p] = true
		return nil
	}
	gaps, err := Walk{Holder: v, Found: found}.Run(ctx, root, table)
	if err == nil {
		err = gaps.First
	}
	if err != nil {
		return gaps.BadPacks, err
	}
	return packs, nil
}

// parallelStats is the number of concurrent requests of Confirm to a near store.
const parallelStats = 16

// Confirm checks that the store has every object on which a newly written disk relies, with the right size: the segments
// in t, and the disk's packs, whether they are in those segments or in v. It returns ErrMissing or ErrDamaged if not,
// together with the packs of v that are at fault.
func (v *View) Confirm(ctx context.Context, t Tidy, root, table chunk.ID) (lost []index.Pack, err error) {
	own, err := v.Open(ctx, t.Own)
	if err != nil {
		return nil, err
	}
	defer own.Close()
	isOwn := map[index.Pack]bool{}
	if err := own.Packs(func(_ int, p index.Pack, _ *pack.Directory) error { isOwn[p] = true; return nil }); err != nil {
		return nil, err
	}

	both := *own
	both.refs = slices.Concat(own.refs, v.refs)
	both.find = func(id chunk.ID) (index.Location, int, bool, error) {
		if loc, at, ok, err := own.find(id); ok || err != nil {
			return loc, at, ok, err
		}
		loc, at, ok, err := v.find(id)
		return loc, len(own.refs) + at, ok, err
	}
	packs, err := both.PacksOf(ctx, root, table)
	if err != nil {
		return slices.DeleteFunc(packs, func(p index.Pack) bool { return isOwn[p] }), err
	}

	var mu sync.Mutex
	var absent error
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(v.ReadPath().Allowed(parallelStats))
	stat := func(key string, size int64, blame ...index.Pack) {
		g.Go(func() error {
			v.requests.Add(1)
			info, err := v.Store.Stat(ctx, key)
			if err != nil && !errors.Is(err, blobstore.ErrNotFound) || err == nil && info.Size == size {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			lost, absent = append(lost, blame...), fmt.Errorf("%w: the store lacks %s, or has it with the wrong size", ErrMissing, key)
			return nil
		})
	}

	for _, p := range packs {
		if key := v.Keys.Pack(p.Kind, p.Epoch, p.ID); isOwn[p] {
			stat(key, p.Size)
		} else {
			stat(key, p.Size, p)
		}
	}
	for _, s := range slices.Compact(slices.Concat(t.Own, t.Add)) {
		stat(v.Keys.Segment(s.Epoch, s.ID), s.Size)
	}

	if err := g.Wait(); err != nil {
		return nil, err
	}
	return lost, absent
}
