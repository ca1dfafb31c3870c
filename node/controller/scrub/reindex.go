package scrub

import (
	"context"
	"errors"
	"slices"

	"loggia/blobstore/reserve"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/gc"
	"loggia/node/data/stores"
	"loggia/transfer/collect"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/scrub"
)

// reindex rebuilds the index from the store, for example after the cluster state was restored from a backup. It removes
// missing packs from the live segments and adds packs that the state does not know. Writers may then rely on the index
// again, and incomplete replicas are repaired.
func (j *job) reindex(ctx context.Context, claim uint64) (err error) {
	ctx = reserve.WithFloorAccess(ctx) // it writes only index segments, and garbage collection waits for it
	j = newJob(j.Checker, j.key, j.repo, j.emit)
	v := j.o.State.View()
	if err := gc.Identity(ctx, v, j.key.Store, j.repo.Store); err != nil {
		return err
	}
	stock, err := scrub.TakeStock(ctx, scrub.Options{Repository: j.repo, State: gc.State(v, j.key),
		List: condemned(v.Repository(j.key)), TempDir: j.o.TempDir})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stock.Close()) }()
	for before := []gallery.Segment(nil); ; { // each command can change only a limited number of segments
		now := j.o.State.View().Repository(j.key)
		if before != nil && slices.Equal(before, now.Segments) || len(now.Segments) == 0 {
			break
		}
		before = now.Segments
		if err := j.findMissing(ctx, now, stock); err != nil {
			return err
		}
		if err := j.rewrite(ctx, claim); err != nil {
			return err
		}
	}
	found, err := j.indexUnknown(ctx, claim, stock)
	if err != nil {
		return err
	}
	if err := j.compact(ctx, &command.RepositoryCompact{Claim: claim, Sure: true}); err != nil {
		return err
	}
	j.o.Log.Info("rebuilt the index from the store", "store", j.key.Store, "slot", j.key.Slot,
		"packs gone", len(j.packs), "packs found", found)
	if j.o.Period == 0 && len(j.packs) > 0 { // otherwise the scrub that follows marks the replicas
		j.protectLast = true
		if err := j.mark(ctx); err != nil {
			return err
		}
	}
	return j.flagIncomplete(ctx)
}

// flagIncomplete reports the last replicas whose data is gone as damaged. No repair touches them, so they would
// otherwise look healthy.
func (j *job) flagIncomplete(ctx context.Context) error {
	v := j.o.State.View()
	if !command.Allowed(command.KindReplicaDamaged, v.Cluster().Version) {
		return nil
	}
	view, err := j.o.Repos.Open(ctx, v.Repository(j.key))
	if err != nil {
		return err
	}
	defer view.Release()
	for _, r := range v.ReplicasOfStore(j.key.Store) {
		if r.Repository() != j.key || !r.Whole() || r.Reason == gallery.ReasonDamaged || hasOtherReplica(v, r) {
			continue
		}
		d := v.Disk(r.Key.Disk)
		complete, _, err := scrub.Whole(ctx, view.View, collect.Disk{Root: d.Root, Table: d.Table})
		if err == nil && !complete {
			_, err = j.o.Reports.Report(ctx, &command.ReplicaDamaged{Replica: r.Key, Store: r.Store})
		}
		if err != nil && !errors.Is(err, gallery.ErrNotFound) {
			return err
		}
	}
	return nil
}

// findMissing records the indexed packs that are missing from the store, and the segments that exist only in this node's
// cache.
func (j *job) findMissing(ctx context.Context, row *gallery.Repository, stock *scrub.Stock) error {
	good, _ := j.split(ctx, row)
	v, err := j.repo.Open(ctx, good)
	if err != nil {
		return err
	}
	defer v.Close()
	for _, ref := range good {
		there, err := stock.HasSegment(ctx, ref)
		if err != nil {
			return err
		}
		if !there {
			j.segments[j.repo.Keys.Segment(ref.Epoch, ref.ID)] = true
		}
	}
	return v.Packs(func(_ int, p index.Pack, _ *pack.Directory) error {
		there, err := stock.Has(ctx, p)
		if err == nil && !there {
			j.packs[p] = true
		}
		return err
	})
}

// mergeBatch is how many unknown segments are merged into one.
const mergeBatch = 64

// indexUnknown indexes the packs that only unknown segments list, and returns their number. It verifies each first,
// because the store may still contain damaged packs that a repair has replaced. Progress is kept if it is interrupted.
func (j *job) indexUnknown(ctx context.Context, claim uint64, stock *scrub.Stock) (found int, err error) {
	w, err := j.repo.NewWriter(ctx, repository.WriterOptions{Epoch: claim, Pool: j.o.Pool, Encoder: j.o.Encoder})
	if err != nil {
		return 0, err
	}
	defer w.Close()
	for some := range slices.Chunk(stock.Unknown, mergeBatch) {
		add, n, err := j.list(ctx, w, stock, some)
		if err == nil && len(add) > 0 {
			err = j.compact(ctx, &command.RepositoryCompact{Claim: claim, Add: stores.Segments(add)})
		}
		if err != nil {
			return found, err
		}
		found += n
	}
	return found, nil
}

// list writes segments for the intact, unindexed packs of some unknown segments. It also returns the number of packs.
func (j *job) list(
	ctx context.Context, w *repository.Writer, stock *scrub.Stock, some []repository.SegmentRef,
) (_ []repository.SegmentRef, n int, err error) {
	v, err := j.repo.Open(ctx, some)
	if err != nil {
		return nil, 0, err
	}
	defer func() { err = errors.Join(err, v.Close()) }()
	sound := map[index.Pack]bool{}
	if err := v.Packs(func(_ int, p index.Pack, _ *pack.Directory) error {
		is, err := stock.New(p)
		if err != nil || !is {
			return err
		}
		bad, err := scrub.Pack(ctx, j.repo, p)
		if err == nil && bad == nil {
			sound[p] = true
		}
		return err
	}); err != nil {
		return nil, 0, err
	}
	all := make([]int, len(some))
	for i := range all {
		all[i] = i
	}
	add, _, err := w.Rewrite(ctx, v, all, func(p index.Pack) bool { return sound[p] })
	return add, len(sound), err
}

func (j *job) compact(ctx context.Context, c *command.RepositoryCompact) error {
	c.Repository, c.Epoch = j.key, j.o.State.View().Repository(j.key).Epoch
	_, err := j.o.Reports.Report(ctx, c)
	return err
}
