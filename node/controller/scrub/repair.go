package scrub

import (
	"context"
	"errors"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/node/controller/gc"
	"loggia/node/data/stores"
	"loggia/node/raftclient"
	"loggia/transfer/collect"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/scrub"
)

// repair removes lost and damaged packs from the live segments, so that no writer relies on them. It needs the
// repository's lease. It then marks the incomplete replicas, which replication restores from another replica (D9). With
// this order, the next scrub recovers from a crash in between.
func (j *job) repair(ctx context.Context, claim uint64) error {
	if err := gc.Identity(ctx, j.o.State.View(), j.key.Store, j.repo.Store); err != nil {
		return err
	}
	if err := j.rewrite(ctx, claim); err != nil {
		return err
	}
	return j.mark(ctx)
}

// rewrite replaces the live segments that list a bad pack or are bad themselves.
func (j *job) rewrite(ctx context.Context, claim uint64) error {
	row := j.o.State.View().Repository(j.key)
	good, compact := j.split(ctx, row)
	view, err := j.repo.Open(ctx, good)
	if err != nil {
		return err
	}
	defer view.Close()
	if j.protectLast {
		if err := j.excludeNeededPacks(ctx, view, len(compact.Remove) > 0); err != nil {
			return err
		}
	}
	segmentsToRewrite, err := j.segmentsToRewrite(view)
	if err != nil || len(segmentsToRewrite)+len(compact.Remove)+len(j.records) == 0 {
		return err
	}
	w, err := j.repo.NewWriter(ctx, repository.WriterOptions{Epoch: claim, Pool: j.o.Pool, Encoder: j.o.Encoder})
	if err != nil {
		return err
	}
	defer w.Close()
	if err := j.record(w, good); err != nil || len(segmentsToRewrite)+len(compact.Remove) == 0 {
		return err
	}
	add, remove, err := w.Rewrite(ctx, view, segmentsToRewrite, func(p index.Pack) bool { return !j.packs[p] })
	if err != nil {
		return err
	}
	compact.Repository, compact.Epoch, compact.Claim = j.key, row.Epoch, claim
	compact.Add, compact.Remove = stores.Segments(add), append(compact.Remove, remove...)
	_, err = j.o.Reports.Report(ctx, compact)
	return err
}

// record rewrites lost version records from the cluster state and the live segments.
func (j *job) record(w *repository.Writer, live []repository.SegmentRef) error {
	v := j.o.State.View()
	for _, r := range v.ReplicasOfStore(j.key.Store) {
		d := v.Disk(r.Key.Disk)
		if !j.records[r.Key.String()] || d == nil {
			continue
		}
		if err := w.PutVersion(repository.Version{Root: d.Root, Table: d.Table, Length: d.Size, Segments: live}); err != nil {
			return err
		}
	}
	return nil
}

// split returns the live segments that can be opened, and a command that removes the missing or damaged ones.
func (j *job) split(ctx context.Context, row *gallery.Repository) (good []repository.SegmentRef, c *command.RepositoryCompact) {
	c = &command.RepositoryCompact{}
	for _, ref := range stores.Refs(row.Segments) {
		v, err := j.repo.Open(ctx, []repository.SegmentRef{ref})
		if err == nil {
			err = v.Close()
		}
		if errors.Is(err, repository.ErrMissing) || errors.Is(err, repository.ErrDamaged) {
			if len(c.Remove) < command.MaxSegmentChange/2 {
				c.Remove = append(c.Remove, ref.ID)
			}
			continue
		}
		good = append(good, ref) // a store error will recur when they are opened together
	}
	return good, c
}

// segmentsToRewrite returns the indexes of segments that list a bad pack, or are bad in the store but intact in the
// cache.
func (j *job) segmentsToRewrite(v *repository.View) ([]int, error) {
	bad := map[int]bool{}
	err := v.Packs(func(i int, p index.Pack, _ *pack.Directory) error {
		if j.packs[p] {
			bad[i] = true
		}
		return nil
	})
	var out []int
	for i, ref := range v.Refs() {
		if (bad[i] || j.segments[j.repo.Keys.Segment(ref.Epoch, ref.ID)]) && len(out) < command.MaxSegmentChange/2 {
			out = append(out, i)
		}
	}
	return out, err
}

// mark marks the replicas that are no longer complete as lost.
func (j *job) mark(ctx context.Context) error {
	v := j.o.State.View()
	view, err := j.o.Repos.Open(ctx, v.Repository(j.key))
	if err != nil {
		return err
	}
	defer view.Release()
	sound := view.Without(j.bad)
	alone := map[string]bool{}
	for _, d := range lastReplicas(v, j.key) {
		alone[d.Name] = true
	}
	why := map[collect.Disk]string{}
	for _, d := range gc.State(v, j.key).Whole {
		ok, reason, err := scrub.Whole(ctx, sound, d)
		if err != nil {
			return err
		}
		if !ok && !(j.protectLast && alone[d.Name]) {
			why[d] = reason
		}
	}
	return j.markAll(ctx, why)
}

// markAll marks replicas in one go, after all were checked. A repair that starts would otherwise deduplicate against an
// unmarked one.
func (j *job) markAll(ctx context.Context, why map[collect.Disk]string) error {
	for d, reason := range why {
		if err := j.markLost(ctx, d, reason); err != nil {
			return err
		}
	}
	return nil
}

// markLost requests the repair of a replica. With protectLast, the state machine refuses if it is the last complete one.
func (j *job) markLost(ctx context.Context, d collect.Disk, why string) error {
	for _, r := range j.o.State.View().ReplicasOfStore(j.key.Store) {
		if r.Key.String() != d.Name {
			continue
		}
		c := &command.ReplicaMarkLost{Replica: r.Key, Reason: gallery.ReasonDamaged,
			Error: gallery.ErrorText("a scrub found it incomplete: " + why),
			Spare: j.protectLast && raftclient.ClusterVersion(j.o.State) >= feature.SpareLastReplica}
		_, err := j.o.Reports.Report(ctx, c)
		if errors.Is(err, gallery.ErrNotAllowed) {
			j.o.Log.Warn("cannot repair replica: no other complete replica exists", "replica", d.Name, "why", why)
			return nil
		}
		if err != nil && !errors.Is(err, gallery.ErrConflict) && !errors.Is(err, gallery.ErrNotFound) {
			return err
		}
		j.o.Log.Warn("repairing replica", "replica", d.Name, "why", why)
		j.repaired++
		return j.emit(v1.CheckEvent{Type: "repaired", Message: d.Name + " is being repaired from another replica"})
	}
	return nil
}
