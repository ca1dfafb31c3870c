package download

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/repository"
	"loggia/transfer/serve"
)

// repairStall is how long a repair waits for a silent source. It covers a store's retries, and one frame at 5 kB/s.
const repairStall = 2 * time.Minute

// Gather calls use for each of a disk's chunks that is intact in any reachable repository of its domain, except the one
// that is being repaired. It skips sources that fail. The error is that of use, ctx or the data key.
func (r *Reader) Gather(ctx context.Context, disk *gallery.Disk, but gallery.RepositoryKey, ids []chunk.ID,
	use func(id chunk.ID, data []byte) error) error {
	f, err := r.newRepair(ctx, disk, ids, use)
	if err == nil {
		_, err = r.searchDomain(ctx, disk, but, ids, f)
	}
	if err == nil {
		ids, err = f.fetchAll(ctx, r.o.Fallbacks.Repairers(r.o.State.View(), disk), ids, repairStall)
	}
	if err == nil {
		_, err = r.searchUnindexed(ctx, disk.Domain, but, ids, f)
	}
	return err
}

// FindNode returns a tree node of a disk from any repository of its domain. It returns repository.ErrMissing if every
// node that was asked lacks it, and another error if one has not answered.
func (r *Reader) FindNode(ctx context.Context, disk *gallery.Disk, id chunk.ID) (node []byte, _ error) {
	want := []chunk.ID{id}
	f, err := r.newRepair(ctx, disk, want, func(_ chunk.ID, data []byte) error {
		node = slices.Clone(data)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if _, err := r.searchDomain(ctx, disk, gallery.RepositoryKey{}, want, f); node != nil || err != nil {
		return node, err
	}
	failure := repository.ErrMissing
	for _, source := range r.o.Fallbacks.Repairers(r.o.State.View(), disk) {
		if err := f.fetch(ctx, source, want, repairStall); err != nil {
			failure = fmt.Errorf("ask %s: %v", source.Name(), err)
		}
		if node != nil {
			return node, nil
		}
	}
	if _, err := r.searchUnindexed(ctx, disk.Domain, gallery.RepositoryKey{}, want, f); node != nil || err != nil {
		return node, err
	}
	return nil, failure
}

// RepairFrames writes frames for another node's Gather.
func (r *Reader) RepairFrames(ctx context.Context, to gallery.RegionName, id gallery.DiskID, want []chunk.ID, w serve.FrameWriter) error {
	disk, release, err := r.admitPeer(to, id)
	if err != nil {
		return err
	}
	defer release()
	return r.sendFromDomain(ctx, disk, want, w)
}

func (r *Reader) sendFromDomain(ctx context.Context, disk *gallery.Disk, want []chunk.ID, w serve.FrameWriter) error {
	want, err := r.searchDomain(ctx, disk, gallery.RepositoryKey{}, want, w)
	if err == nil {
		want, err = r.searchUnindexed(ctx, disk.Domain, gallery.RepositoryKey{}, want, w)
	}
	if err != nil || len(want) == 0 {
		return err
	}
	return w.Missing(want)
}

// searchDomain writes frames from this node's repositories of a disk's domain, whatever the state of their replicas, and
// returns the chunks that none has intact. The error is that of w or ctx.
func (r *Reader) searchDomain(ctx context.Context, disk *gallery.Disk, but gallery.RepositoryKey, want []chunk.ID,
	w serve.FrameWriter) ([]chunk.ID, error) {
	v := r.o.State.View()
	out := &watchedFrames{framesOnly: framesOnly{w}}
	send := func(from serve.Holding) bool {
		missing, err := serve.Frames(ctx, from, want, r.forPeers(), out)
		if err == nil {
			want = missing
		}
		return err == nil
	}

	for _, s := range v.Stores(r.o.Region) {
		for _, k := range v.RepositoryKeys(s.ID) {
			if k == but || k.Domain != disk.Domain || !r.o.Repos.Has(s.ID) || len(want) == 0 {
				continue
			}

			row := v.Repository(k)
			if view, err := r.o.Repos.Open(ctx, row); err == nil {
				if send(view.View) {
					r.o.Damage.AddRepository(row, view, want)
				}
				view.Release()
			} else if repository.Unreadable(err) {
				r.o.Damage.AddRepository(row, nil, nil)
			}

			if epochs := unindexedEpochs(v, disk.ID, k); len(epochs) > 0 && len(want) > 0 {
				r.withUnindexed(ctx, k, epochs, func(packs *repository.Writer) { send(packs) })
			}
			if err := errors.Join(out.err, ctx.Err()); err != nil {
				return nil, err
			}
		}
	}
	return want, nil
}

// watchedFrames tells the errors of a FrameWriter from those of a store.
type watchedFrames struct {
	framesOnly
	err error
}

// Frame implements serve.FrameWriter.
func (w *watchedFrames) Frame(refs []chunk.Ref, stored []byte) error {
	if w.err == nil {
		w.err = w.framesOnly.Frame(refs, stored)
	}
	return w.err
}

// unindexedEpochs returns the leases under which incomplete replicas of a disk have written to a repository.
func unindexedEpochs(v *state.View, disk gallery.DiskID, k gallery.RepositoryKey) (epochs []uint64) {
	for _, row := range v.ReplicasOfDisk(disk) {
		if row.Repository() == k {
			epochs = append(epochs, row.Epochs()...)
		}
	}
	for _, t := range v.KeptCopiesOfDisk(disk) {
		if t.Repository == k {
			epochs = append(epochs, t.Epochs()...)
		}
	}
	return epochs
}

// withUnindexed calls read with the packs of some epochs, unless the store fails. The Writer only indexes them in memory.
func (r *Reader) withUnindexed(ctx context.Context, k gallery.RepositoryKey, epochs []uint64, read func(*repository.Writer)) {
	repo, err := r.o.Repos.Repository(k)
	if err != nil {
		return
	}
	repo = repo.Over(repo.Store) // a repair ignores an unindexed pack, so its damage is not reported
	w, err := repo.NewWriter(ctx, repository.WriterOptions{Pool: r.o.Serve.Pool, AdoptUnverified: true})
	if err != nil {
		return
	}
	defer w.Close()
	if _, err := w.Adopt(ctx, epochs, nil); err == nil {
		read(w)
	}
}

// hasRemains reports whether a region has a disk's data other than in a healthy replica.
func hasRemains(v *state.View, disk gallery.DiskID, region gallery.RegionName) bool {
	return slices.ContainsFunc(v.ReplicasOfDisk(disk), func(r *gallery.Replica) bool { return r.Key.Region == region && r.Remains() }) ||
		slices.ContainsFunc(v.KeptCopiesOfDisk(disk), func(t *gallery.Tombstone) bool {
			return v.Store(t.Repository.Store).Region == region
		})
}
