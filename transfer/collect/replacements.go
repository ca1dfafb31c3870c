package collect

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"loggia/blobstore"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/internal/idfilter"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// packsPerBatch is how many packs a sweep checks before it deletes them.
const packsPerBatch = 64

// Sweep deletes the keys of a committed list. Call it in place of Survey, and only once the cluster state permits that.
// It can be repeated after any failure. It returns ErrList and deletes nothing if the list names a live segment or a
// pack in one. After ErrList or ErrKept, the caller should end the collection instead of retrying.
//
// It deletes a pack only right after it has read each of its chunks that s needs from a pack that stays (D2). It relies
// on nothing that the list's author has checked.
//
// The other packs stay, and Report.Spared names them. Those of a stored list whose replacements are damaged are given to
// the Writer, whose segments the caller should commit once the list is no longer pending. If a tree is unreadable, it
// does only that, and returns ErrUnreadable.
func (r *Run) Sweep(ctx context.Context, s State, o SweepOptions) (deleted int, err error) {
	list, err := o.list(ctx, r.Repository, s.Segments)
	if err != nil {
		return 0, err
	}
	w := &sweeper{
		Run:     r,
		list:    list,
		restore: len(o.Keys) == 0,
		deleter: deleter{repo: r.Repository, total: list.Len(), progress: r.Progress},

		unreadable: map[repository.Object]bool{},
	}
	var others []string
	for _, key := range list.keys {
		parsed, err := r.Repository.Keys.Parse(r.Repository.Keys.Prefix() + key)
		if err != nil {
			return 0, err
		}
		if (orphan{Object: parsed}).isPack() {
			w.packs = append(w.packs, orphan{Object: parsed})
		} else {
			others = append(others, key)
		}
		if parsed.Kind == 'i' {
			w.segments = append(w.segments, parsed)
		}
	}
	if len(w.packs) > 0 {
		err = w.sweepPacks(ctx, s)
	}
	if err == nil {
		err = w.deleter.delete(ctx, others)
	}
	return w.deleter.result(err)
}

// sweeper deletes the packs of a list whose replacements are intact.
type sweeper struct {
	*Run
	list    List
	packs   []orphan // a size is 0 until it is known
	restore bool     // packs may return to the index
	deleter deleter

	segments   []repository.Object        // those on the list
	unreadable map[repository.Object]bool // the packs that would have to stay for lack of their directories
}

func (w *sweeper) sweepPacks(ctx context.Context, s State) (err error) {
	view, err := w.openView(ctx, s)
	if err != nil {
		return err
	}
	w.view, w.last = view, s
	live := idset.New(w.TempDir, 1<<16)
	defer func() { err = errors.Join(err, live.Close(), view.Close()) }()

	needed, walkErr := w.findNeeded(ctx, live)
	if errors.Is(walkErr, ErrUnreadable) { // the tree itself may be in a lost replacement
		needed = view.Has
	} else if walkErr != nil {
		return walkErr
	} else if err := w.sweepUnreadable(ctx, needed); err != nil {
		return err
	}

	for batch := range slices.Chunk(w.packs, packsPerBatch) {
		keys, err := w.deletable(ctx, batch, needed)
		if err == nil && walkErr == nil {
			err = w.deleter.delete(ctx, keys)
		}
		if err != nil {
			return err
		}
	}
	return walkErr
}

// findNeeded returns a test for the chunks of the listed packs that a disk needs, which it keeps in live. It passes all
// trees through a filter, which costs much less than a mark, or than a lookup for each deleted chunk.
func (w *sweeper) findNeeded(ctx context.Context, live *idset.Set) (func(chunk.ID) (bool, error), error) {
	listed, err := w.listedChunks(ctx)
	if err != nil {
		return nil, err
	}
	s := w.last
	s.Deleted = nil
	healthy := len(s.Partial)+len(s.Damaged)+len(s.Sought)+len(s.Doubtful) == 0
	err = w.walk(ctx, s, func(ids []chunk.ID, as role) (err error) {
		for _, id := range ids {
			needed := listed.MayHave(id)
			if needed && as == wanted && healthy { // its transfer fetches what the index lacks
				needed, err = w.view.Has(id)
			}
			if needed && err == nil {
				err = live.Add(id, 0)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	filter := idfilter.New(live.Len())
	err = live.Each(func(id chunk.ID) error {
		filter.Add(id)
		return nil
	})
	return func(id chunk.ID) (bool, error) {
		if !listed.MayHave(id) { // its pack was unreadable before the walk
			return true, nil
		}
		if !filter.MayHave(id) {
			return false, nil
		}
		_, needed, err := live.Get(id)
		return needed, err
	}, err
}

// listedChunks returns a filter of the chunks in the listed packs. It sorts the packs by id, which makes the first batch
// a random sample for the filter's size.
func (w *sweeper) listedChunks(ctx context.Context) (filter idfilter.Filter, _ error) {
	const usualChunks = 1024 // of a pack whose directory is unreadable
	slices.SortFunc(w.packs, func(a, b orphan) int { return a.ID.Compare(b.ID) })
	add := func(dir *pack.Directory) {
		for _, f := range dir.Frames {
			for _, ref := range f.Chunks {
				filter.Add(ref.ID)
			}
		}
	}
	done := 0
	for batch := range slices.Chunk(w.packs, packsPerBatch) {
		w.progress(Verifying, done, len(w.packs))
		done += len(batch)
		dirs, err := w.readDirectories(ctx, batch)
		if err != nil {
			return nil, err
		}
		for i, d := range dirs {
			if d.keep {
				w.unreadable[batch[i].Object] = true
			}
		}
		dirs = slices.DeleteFunc(dirs, func(d directory) bool { return d.Directory == nil })
		if filter == nil {
			chunks := (len(batch) - len(dirs)) * usualChunks
			for _, d := range dirs {
				chunks += d.Chunks()
			}
			filter = idfilter.New(max(chunks/len(batch)*len(w.packs), 1<<16))
		}
		for _, d := range dirs {
			add(d.Directory)
		}
	}
	return filter, w.eachUnreadable(ctx, func(_ index.Pack, dir *pack.Directory) error {
		add(dir)
		return nil
	})
}

// directory is what a store has returned for a listed pack.
type directory struct {
	*pack.Directory      // nil if it is unreadable
	absent          bool // an earlier attempt has deleted the pack, or the store hides it
	keep            bool // it is unreadable, and may have needed chunks
}

// readDirectories also sets the sizes in batch.
func (w *sweeper) readDirectories(ctx context.Context, batch []orphan) ([]directory, error) {
	dirs := make([]directory, len(batch))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(deletes)
	for i := range batch {
		g.Go(func() (err error) {
			dirs[i], err = w.readDirectory(ctx, &batch[i])
			return err
		})
	}
	return dirs, g.Wait()
}

func (w *sweeper) readDirectory(ctx context.Context, o *orphan) (d directory, err error) {
	if o.size == 0 {
		info, err := w.Repository.Store.Stat(ctx, w.Repository.Keys.Of(o.Object))
		switch {
		case errors.Is(err, blobstore.ErrNotFound):
			return directory{absent: true}, nil
		case w.Repository.ObjectFault(ctx, err), w.Repository.ObjectDenied(ctx, err):
			return directory{keep: true}, nil
		case err != nil:
			return d, err
		}
		o.size = info.Size
	}
	d.Directory, d.keep, err = w.orphanDirectory(ctx, *o)
	return d, err
}

// deletable returns the keys of the packs in batch whose needed chunks it has read from other packs.
func (w *sweeper) deletable(ctx context.Context, batch []orphan, needed func(chunk.ID) (bool, error)) (keys []string, _ error) {
	dirs, err := w.readDirectories(ctx, batch)
	if err != nil {
		return nil, err
	}
	for i, d := range dirs {
		p := batch[i].pack()
		if d.Directory != nil {
			if d.keep, err = w.mustStay(ctx, p, d.Directory, needed); err != nil {
				return nil, fmt.Errorf("read the replacement of %s: %w", w.relative(object(p)), err)
			}
		}
		if d.keep {
			w.reportSpared(p)
		} else if !d.absent {
			keys = append(keys, w.relative(object(p)))
		}
	}
	return keys, nil
}

// mustStay reports whether a pack may have the last intact copy of a needed chunk.
func (w *sweeper) mustStay(ctx context.Context, p index.Pack, dir *pack.Directory, needed func(chunk.ID) (bool, error)) (bool, error) {
	staying := w.view.Without(func(q index.Pack) bool { return w.damaged(q) || w.list.Contains(w.relative(object(q))) })
	replaced, bad, err := staying.Replaces(ctx, dir, needed, w.verified)
	switch {
	case replaced:
		return false, nil
	case w.Repository.ObjectDenied(ctx, err):
		return true, nil
	case bad != nil:
		w.reportDamaged(*bad)
	}
	if err != nil || !w.restore {
		return true, err
	}
	return true, w.restorePack(ctx, p, dir, needed)
}

// restorePack gives a pack to the Writer if the index has one of its needed chunks in a damaged pack. If it is damaged
// itself, it is left to the repair, which saves single chunks.
func (w *sweeper) restorePack(ctx context.Context, p index.Pack, dir *pack.Directory, needed func(chunk.ID) (bool, error)) error {
	lost := w.view.Without(func(q index.Pack) bool { return !w.damaged(q) })
	if has, err := hasNeeded(lost, dir, needed); !has || err != nil {
		return err
	}
	err := w.Repository.VerifyPack(ctx, p)
	if w.Repository.ObjectFault(ctx, err) || w.Repository.ObjectDenied(ctx, err) {
		return nil
	}
	if err != nil {
		return err
	}
	return w.Writer.AdoptPack(p, dir)
}

// hasNeeded reports whether a view has any needed chunk of a pack.
func hasNeeded(v *repository.View, dir *pack.Directory, needed func(chunk.ID) (bool, error)) (bool, error) {
	for _, f := range dir.Frames {
		for _, ref := range f.Chunks {
			found, err := needed(ref.ID)
			if found && err == nil {
				found, err = v.Has(ref.ID)
			}
			if found || err != nil {
				return found, err
			}
		}
	}
	return false, nil
}
