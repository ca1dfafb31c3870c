package scrub

import (
	"context"
	"errors"
	"slices"

	"loggia/blobstore"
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

// fetchBatch is how many chunks a repair requests from its sources at once.
const fetchBatch = 4096

// The values in replacer.needed.
const (
	lacking = iota
	obtained
)

// replacer obtains the chunks that the affected disks lack. It searches the bad packs, the store's unindexed packs and
// other repositories, in that order.
type replacer struct {
	*job
	copying   bool // false: it only indexes intact packs, and writes no data
	view      *repository.View
	w         *repository.Writer // finds its own chunks, and those of intact packs
	framer    repository.Framer
	condemned func(key string) bool

	needed   *idset.Set        // what the index lacked
	left     map[pack.Kind]int // how many of those are still lacking
	readable bool              // the last walk could read all trees, so nothing else is lacking
	advanced bool              // a chunk was obtained since the last walk
	tested   bool              // the store has returned something that was fetched and written
}

// replace indexes the chunks that it can obtain. Only then does it remove from the index the bad packs that have been
// replaced. It updates j.packs and j.affected.
func (j *job) replace(ctx context.Context, claim uint64, copying bool) (err error) {
	if err := j.findAffected(ctx); err != nil || len(j.affected)+len(j.packs) == 0 {
		return err
	}
	row := j.o.State.View().Repository(j.key)
	r := &replacer{job: j, copying: copying, needed: idset.New(j.o.TempDir, 1<<16), left: map[pack.Kind]int{}}
	defer func() { err = errors.Join(err, r.needed.Close()) }()
	if r.condemned, err = j.o.Repos.Condemned(ctx, row); err != nil {
		return err
	}
	if r.view, err = j.repo.Open(ctx, stores.Refs(row.Segments)); err != nil {
		return err
	}
	defer r.view.Close()
	if r.w, err = j.newWriter(ctx, claim, r.view.Without(j.bad)); err != nil {
		return err
	}
	defer r.w.Close()
	r.framer = repository.Framer{Writer: r.w, Encoder: j.o.Encoder}
	if err := r.obtainAll(ctx); err != nil {
		return err
	}
	if err := r.commit(ctx, claim); err != nil {
		return err
	}
	drop, err := r.replacedPacks(ctx, row.Condemned.Inline())
	if err == nil {
		err = j.rewrite(ctx, claim, drop)
	}
	if err != nil {
		return err
	}
	for p := range drop {
		delete(j.packs, p)
	}
	return j.findAffected(ctx)
}

// obtainAll obtains the trees level by level, since each shows what else is lacking, and then the data.
func (r *replacer) obtainAll(ctx context.Context) error {
	for r.advanced = true; r.advanced; {
		r.advanced = false
		err := r.walk(ctx, func(_ *gallery.Disk, id chunk.ID, kind pack.Kind) error {
			fresh, err := r.needed.AddNew(id, lacking)
			if fresh {
				r.left[kind]++
			}
			return err
		})
		if err == nil {
			err = r.obtain(ctx, pack.Nodes)
		}
		if err != nil {
			return err
		}
	}
	return r.obtain(ctx, pack.Data)
}

// walk calls lack for what the affected disks lack, in the order of their content, and sets r.readable.
func (r *replacer) walk(ctx context.Context, lack func(*gallery.Disk, chunk.ID, pack.Kind) error) (err error) {
	seen := idset.New(r.o.TempDir, 1<<16)
	defer func() { err = errors.Join(err, seen.Close()) }()
	r.readable = true
	for _, h := range r.affected {
		entered, readable, err := walkLacking(ctx, r.w, h.disk, seen, func(id chunk.ID, kind pack.Kind) error {
			return lack(h.disk, id, kind)
		})
		if err = errors.Join(err, addAll(seen, entered)); err != nil {
			return err
		}
		r.readable = r.readable && readable
	}
	return nil
}

func (r *replacer) obtain(ctx context.Context, kind pack.Kind) error {
	steps := []func(context.Context, pack.Kind) error{r.fromBadPacks, r.fromUnindexedPacks, r.fromSources}
	if !r.copying {
		steps = steps[1:2]
	}
	for _, step := range steps {
		if r.left[kind] <= 0 {
			break
		}
		if err := step(ctx, kind); err != nil {
			return err
		}
	}
	return r.framer.Flush(ctx)
}

func (r *replacer) lacks(id chunk.ID) (bool, error) {
	v, needed, err := r.needed.Get(id)
	return needed && v == lacking, err
}

// lackingIn returns a pack's chunks that are still lacking.
func (r *replacer) lackingIn(dir *pack.Directory) (ids []chunk.ID, err error) {
	for _, f := range dir.Frames {
		for _, ref := range f.Chunks {
			if lacks, err := r.lacks(ref.ID); err != nil {
				return nil, err
			} else if lacks {
				ids = append(ids, ref.ID)
			}
		}
	}
	return ids, nil
}

// take records that a chunk was obtained, and reports whether it was lacking.
func (r *replacer) take(id chunk.ID, kind pack.Kind) (bool, error) {
	if lacks, err := r.lacks(id); !lacks || err != nil {
		return false, err
	}
	r.left[kind]--
	r.advanced = true
	return true, r.needed.Add(id, obtained)
}

// saver returns a function that writes a verified chunk, if it is lacking.
func (r *replacer) saver(ctx context.Context, kind pack.Kind) func(chunk.ID, []byte) error {
	return func(id chunk.ID, data []byte) error {
		if taken, err := r.take(id, kind); !taken || err != nil {
			return err
		}
		return r.framer.Add(ctx, kind, id, data)
	}
}

func (r *replacer) fromBadPacks(ctx context.Context, kind pack.Kind) error {
	return r.view.Packs(func(_ int, p index.Pack, dir *pack.Directory) error {
		if p.Kind != kind || !r.bad(p) {
			return nil
		}
		if err := r.checkYield(); err != nil {
			return err
		}
		return r.repo.Salvage(ctx, p, dir, r.lacks, r.saver(ctx, kind))
	})
}

// fromUnindexedPacks searches the directories of the store's other packs. A lost segment may have listed them, an earlier
// repair may have dropped or written them, or they may have been missing for a while.
func (r *replacer) fromUnindexedPacks(ctx context.Context, kind pack.Kind) error {
	indexed := map[index.Pack]bool{}
	if err := r.view.Packs(func(_ int, p index.Pack, _ *pack.Directory) error { indexed[p] = true; return nil }); err != nil {
		return err
	}
	var unindexed []index.Pack
	newest := r.o.State.View().Index()
	if err := r.repo.Store.List(ctx, r.repo.Keys.Prefix()+string(kind)+"/", "", func(i blobstore.Info) error {
		o, err := r.repo.Keys.Parse(i.Key)
		if p := (index.Pack{Kind: kind, Epoch: o.Epoch, ID: o.ID, Size: i.Size}); err == nil && !indexed[p] && o.Epoch <= newest {
			unindexed = append(unindexed, p)
		}
		return nil
	}); err != nil {
		return err
	}
	for _, p := range slices.Backward(unindexed) {
		if err := r.checkYield(); err != nil || r.left[kind] <= 0 {
			return err
		}
		if err := r.fromUnindexed(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// fromUnindexed indexes a pack that has lacking chunks. It copies them instead if the pack is damaged or will be deleted.
func (r *replacer) fromUnindexed(ctx context.Context, p index.Pack) error {
	dir, err := r.repo.ReadDirectory(ctx, p)
	if r.repo.ObjectFault(ctx, err) {
		return nil
	} else if err != nil {
		return err
	}
	ids, err := r.lackingIn(dir)
	if err != nil || len(ids) == 0 {
		return err
	}
	if r.condemned == nil || !r.condemned(r.repo.Keys.Pack(p.Kind, p.Epoch, p.ID)) {
		if err = r.repo.VerifyPack(ctx, p); err == nil {
			for _, id := range ids {
				if _, err := r.take(id, p.Kind); err != nil {
					return err
				}
			}
			return r.w.AdoptPack(p, dir)
		}
		if !r.repo.ObjectFault(ctx, err) {
			return err
		}
	}
	if !r.copying {
		return nil
	}
	return r.repo.Salvage(ctx, p, dir, r.lacks, r.saver(ctx, p.Kind))
}

func (r *replacer) fromSources(ctx context.Context, kind pack.Kind) error {
	var of *gallery.Disk
	var batch []chunk.ID
	fetch := func() error {
		if len(batch) == 0 {
			return nil
		}
		ids := batch
		batch = nil
		err := errors.Join(r.checkYield(), r.o.Sources.Gather(ctx, of, r.key, ids, r.saver(ctx, kind)))
		if err == nil && len(ids) == fetchBatch && !r.tested { // do not fill a store that cannot return what it gets
			r.tested, err = true, r.w.ReadBack(ctx)
		}
		return err
	}
	err := r.walk(ctx, func(d *gallery.Disk, id chunk.ID, k pack.Kind) error {
		if lacks, err := r.lacks(id); k != kind || !lacks || err != nil {
			return err
		}
		if d != of || len(batch) == fetchBatch {
			if err := fetch(); err != nil {
				return err
			}
		}
		of, batch = d, append(batch, id)
		return nil
	})
	if err != nil {
		return err
	}
	return fetch()
}

// commit reads the new packs back, and adds them to the index.
func (r *replacer) commit(ctx context.Context, claim uint64) error {
	if r.copying {
		if err := r.w.ReadBack(ctx); err != nil {
			return err
		}
	}
	add, err := r.w.Segment(ctx)
	for some := range slices.Chunk(add, command.MaxSegmentChange) {
		if err == nil {
			err = r.compact(ctx, &command.RepositoryCompact{Claim: claim, Add: stores.Segments(some)})
		}
	}
	return err
}

// replacedPacks returns the bad packs that can leave the index, because no disk lacks any of their chunks. With evicting,
// the index still lists packs that are marked for deletion, which must leave it too.
//
// Missing packs also leave if there are more than the cluster state can list, since writers could then rely on nothing.
// A later repair finds them again if they return.
func (r *replacer) replacedPacks(ctx context.Context, evicting bool) (_ map[index.Pack]bool, err error) {
	verified := idset.New(r.o.TempDir, 1<<16)
	defer func() { err = errors.Join(err, verified.Close()) }()
	sound, drop := r.view.Without(r.bad), map[index.Pack]bool{}
	unread := func(id chunk.ID) (bool, error) {
		if own, err := r.w.HasOwn(id); own || err != nil {
			return false, err
		}
		return sound.Has(id)
	}
	var damaged []index.Pack // replacements
	err = r.view.Packs(func(_ int, p index.Pack, dir *pack.Directory) error {
		if !r.bad(p) {
			return nil
		}
		ids, err := r.lackingIn(dir)
		needed := len(ids) > 0 || !r.readable
		switch {
		case err != nil:
			return err
		case r.packs[p] == scrub.Lost:
			if !needed || len(r.packs) >= gallery.MaxDamaged || evicting && r.condemned(r.repo.Keys.Pack(p.Kind, p.Epoch, p.ID)) {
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
	for _, p := range damaged {
		if err == nil && !r.bad(p) {
			err = r.found(ctx, r.o.State.View(), scrub.Finding{Kind: scrub.Damaged, Pack: &p, Size: p.Size,
				Key: r.repo.Keys.Pack(p.Kind, p.Epoch, p.ID), Detail: "it cannot replace another damaged pack"})
		}
	}
	return drop, err
}
