package repair

import (
	"context"
	"errors"
	"slices"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/data/stores"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/scrub"
)

// indexPacks indexes the store's intact packs that have chunks which the affected disks lack. It writes no packs.
func (r *Repairer) indexPacks(ctx context.Context) error {
	_, err := r.runRound(ctx, func(n *round) error { return n.obtainAll(ctx, n.adoptUnindexed) })
	return err
}

// replace obtains the chunks that the affected disks lack from the bad packs, the store's unindexed packs and other
// repositories, in that order. It returns the number of packs that it has newly found to be damaged.
func (r *Repairer) replace(ctx context.Context) (int, error) {
	return r.runRound(ctx, func(n *round) error {
		if err := n.obtainAll(ctx, n.salvageBadPacks, n.adoptOrSalvageUnindexed, n.fetchFromSources); err != nil {
			return err
		}
		return n.w.ReadBack(ctx)
	})
}

// round is one attempt to obtain what the affected disks lack.
type round struct {
	*Repairer
	row    *gallery.Repository // at the start
	view   *repository.View
	w      *repository.Writer // finds its own chunks, and those of intact packs
	framer repository.Framer
	marked scrub.Marked

	needed    *idset.Set        // what the index lacked, each as lacking or obtained
	left      map[pack.Kind]int // how many of those are still lacking
	unwalked  bool              // the last walk could not read all trees, so more may be lacking
	advanced  bool              // a chunk was obtained since the last walk
	readsBack bool              // the store has returned something that was fetched and written
}

// The values in round.needed.
const (
	lacking = iota
	obtained
)

// runRound indexes the chunks that obtain gives to the round's writer. Only then does it remove from the index the bad
// packs that have been replaced. It returns the number of packs that it has newly found to be damaged.
func (r *Repairer) runRound(ctx context.Context, obtain func(*round) error) (found int, err error) {
	if err := r.Assess(ctx); err != nil || len(r.damage.Affected)+len(r.damage.Packs) == 0 {
		return 0, err
	}

	n := &round{Repairer: r, row: r.row(), needed: idset.New(r.o.TempDir, idsInMemory), left: map[pack.Kind]int{}}
	defer func() { err = errors.Join(err, n.needed.Close()) }()
	if n.marked, err = stores.DeletionList(n.row).Read(ctx, r.o.Repository); err != nil {
		return 0, err
	}
	if n.view, err = r.o.Repository.Open(ctx, stores.Refs(n.row.Segments)); err != nil {
		return 0, err
	}
	defer n.view.Close()

	if n.w, err = r.newWriter(ctx, n.view.Without(r.damage.bad)); err != nil {
		return 0, err
	}
	defer n.w.Close()
	n.framer = repository.Framer{Writer: n.w, Encoder: r.o.Encoder}

	if err := obtain(n); err != nil {
		return 0, err
	}
	if err := n.commit(ctx); err != nil {
		return 0, err
	}

	drop, damaged, err := n.replacedPacks(ctx)
	if err != nil {
		return 0, err
	}
	if found, err = r.addDamaged(ctx, damaged); err != nil {
		return 0, err
	}

	if err := r.rewrite(ctx, drop); err != nil {
		return 0, err
	}
	for p := range drop {
		delete(r.damage.Packs, p)
	}
	return found, r.Assess(ctx)
}

// origin gives a round the lacking chunks of one kind that it has.
type origin func(context.Context, pack.Kind) error

// obtainAll obtains the trees level by level, since each shows what else is lacking, and then the data.
func (n *round) obtainAll(ctx context.Context, origins ...origin) error {
	for {
		n.advanced = false
		if err := n.walk(ctx, n.need); err != nil {
			return err
		}
		if err := n.obtain(ctx, pack.Nodes, origins); err != nil {
			return err
		}
		if !n.advanced {
			return n.obtain(ctx, pack.Data, origins)
		}
	}
}

// obtain asks the origins in turn until no chunk of a kind is lacking.
func (n *round) obtain(ctx context.Context, kind pack.Kind, origins []origin) error {
	for _, from := range origins {
		if n.left[kind] <= 0 {
			break
		}
		if err := from(ctx, kind); err != nil {
			return err
		}
	}
	return n.framer.Flush(ctx)
}

// walk calls lack for what the affected disks lack, in the order of their content, and sets n.unwalked.
func (n *round) walk(ctx context.Context, lack func(*gallery.Disk, chunk.ID, pack.Kind) error) (err error) {
	seen := idset.New(n.o.TempDir, idsInMemory)
	defer func() { err = errors.Join(err, seen.Close()) }()
	walk := repository.Walk{Holder: n.w}
	walk.Skip = func(node chunk.ID) (bool, error) {
		fresh, err := seen.AddNew(node, 0)
		return !fresh, err
	}
	n.unwalked = false
	for _, h := range n.damage.Affected {
		walk.Lacks = func(id chunk.ID, kind pack.Kind) error { return lack(h.Disk, id, kind) }
		gaps, err := walk.Run(ctx, h.Disk.Root, h.Disk.Table)
		if err != nil {
			return err
		}
		n.unwalked = n.unwalked || gaps.Unwalked
	}
	return nil
}

// need records that a disk lacks a chunk.
func (n *round) need(_ *gallery.Disk, id chunk.ID, kind pack.Kind) error {
	fresh, err := n.needed.AddNew(id, lacking)
	if fresh {
		n.left[kind]++
	}
	return err
}

func (n *round) lacks(id chunk.ID) (bool, error) {
	v, needed, err := n.needed.Get(id)
	return needed && v == lacking, err
}

// lackingIn returns a pack's chunks that are still lacking.
func (n *round) lackingIn(dir *pack.Directory) (ids []chunk.ID, err error) {
	for _, f := range dir.Frames {
		for _, ref := range f.Chunks {
			lacks, err := n.lacks(ref.ID)
			if err != nil {
				return nil, err
			}
			if lacks {
				ids = append(ids, ref.ID)
			}
		}
	}
	return ids, nil
}

// take records that a chunk was obtained, and reports whether it was lacking.
func (n *round) take(id chunk.ID, kind pack.Kind) (bool, error) {
	if lacks, err := n.lacks(id); !lacks || err != nil {
		return false, err
	}
	n.left[kind]--
	n.advanced = true
	return true, n.needed.Add(id, obtained)
}

// markedForDeletion reports whether garbage collection is about to delete a pack that a disk needs.
//
// A sweep that has not begun needs this repair's lease, and refuses a stored list that names an indexed pack. So an
// unreadable list need not make the repair copy all that a lost segment has listed, which could fill the store.
func (n *round) markedForDeletion(p index.Pack) bool {
	if n.marked.Unreadable != nil && !n.row.Condemned.Sweeping {
		return false
	}
	return n.marked.MayHave(n.o.Repository.Keys.Pack(p.Kind, p.Epoch, p.ID))
}

// commit adds the writer's packs to the index.
func (n *round) commit(ctx context.Context) error {
	add, err := n.w.Segment(ctx)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(add, command.MaxSegmentChange) {
		if err := n.changeIndex(ctx, &command.RepositoryCompact{Add: stores.Segments(some)}); err != nil {
			return err
		}
	}
	return nil
}

// replacedPacks returns the bad packs that can leave the index, because no disk lacks any of their chunks. It reads the
// other copies of a damaged pack's chunks first, and also returns the packs in which those are damaged too.
func (n *round) replacedPacks(ctx context.Context) (drop map[index.Pack]bool, damaged []index.Pack, err error) {
	verified := idset.New(n.o.TempDir, idsInMemory)
	defer func() { err = errors.Join(err, verified.Close()) }()

	sound := n.view.Without(n.damage.bad)
	unread := func(id chunk.ID) (bool, error) {
		if own, err := n.w.HasOwn(id); own || err != nil {
			return false, err
		}
		return sound.Has(id)
	}

	drop = map[index.Pack]bool{}
	err = n.view.Packs(func(_ int, p index.Pack, dir *pack.Directory) error {
		if !n.damage.bad(p) {
			return nil
		}

		needed, err := n.mayNeed(dir)
		switch {
		case err != nil:
			return err
		case n.damage.Packs[p] == scrub.Lost:
			if !needed || n.mustLeaveIndex(p) {
				drop[p] = true
			}
		case !needed:
			ok, bad, err := sound.Replaces(ctx, dir, unread, verified)
			if ok {
				drop[p] = true
			}
			if bad != nil {
				damaged = append(damaged, *bad)
			}
			return err
		}
		return nil
	})
	return drop, damaged, err
}

// mayNeed reports whether a disk may depend on a bad pack. Behind an unreadable tree, it may need any chunk.
func (n *round) mayNeed(dir *pack.Directory) (bool, error) {
	ids, err := n.lackingIn(dir)
	if err != nil || len(ids) > 0 || !n.unwalked {
		return len(ids) > 0, err
	}
	for _, f := range dir.Frames {
		for _, ref := range f.Chunks {
			if elsewhere, err := n.w.Has(ref.ID); !elsewhere || err != nil {
				return true, err
			}
		}
	}
	return false, nil
}

// mustLeaveIndex reports whether a missing pack leaves the index although a disk needs it. A later repair finds it again
// if it returns.
func (n *round) mustLeaveIndex(p index.Pack) bool {
	if len(n.damage.Packs) >= gallery.MaxDamaged { // the state cannot list them all, so writers could rely on no pack
		return true
	}
	// Garbage collection in a full store cannot write segments, so the index still lists the packs that it deletes.
	return n.row.Condemned.Inline() && n.markedForDeletion(p)
}

// addDamaged reports and records the packs that are not known to be bad yet, and returns their number.
func (r *Repairer) addDamaged(ctx context.Context, packs []index.Pack) (added int, _ error) {
	for _, p := range packs {
		if r.damage.bad(p) {
			continue
		}
		finding := scrub.Finding{
			Kind:   scrub.Damaged,
			Pack:   &p,
			Size:   p.Size,
			Key:    r.o.Repository.Keys.Pack(p.Kind, p.Epoch, p.ID),
			Detail: "it cannot replace another damaged pack",
		}
		if err := r.o.Found(ctx, finding); err != nil {
			return added, err
		}
		r.damage.Packs[p] = scrub.Damaged
		added++
	}
	return added, nil
}
