package scrub

import (
	"context"
	"errors"
	"slices"
	"time"

	"loggia/blobstore/limit"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
	"loggia/node/controller/schedule"
	"loggia/transfer/idset"
	"loggia/transfer/repository"
)

// readBackRetry is the pause after a read-back that the store or the Raft log has interrupted.
const readBackRetry = 5 * time.Second

// readBacks reads replicas in full, so that the kept copies of their disks can be deleted (D13). It needs no lease and
// writes nothing to the store.
type readBacks struct {
	*Checker
	rates limit.Rates
	// intact has the log index that was applied before each frame or pack directory was read. It spares disks that share
	// them a second read, and is nil while nothing waits.
	intact *idset.Set
}

func (b *readBacks) forget() {
	if b.intact != nil {
		_ = b.intact.Close() // its temporary files are unlinked
		b.intact = nil
	}
}

// RunReadBacks reads back the replicas for which kept copies wait, until ctx ends.
func (c *Checker) RunReadBacks(ctx context.Context) error {
	b := &readBacks{Checker: c, rates: c.o.Requested}
	defer b.forget()
	return schedule.Reconciler{State: c.o.State, Step: b.step, Throttle: true}.Run(ctx)
}

func (b *readBacks) step(ctx context.Context, v *state.View) time.Duration {
	requested := v.ReadBacks()
	wait := time.Hour
	for disk, since := range requested {
		r := v.ReplicaToReadBack(disk)
		if r == nil || r.Key.Region != b.o.Region {
			continue
		}
		wait = readBackRetry
		if !b.isReader(v.Store(r.Store)) {
			continue
		}
		if err := b.readBack(ctx, r, v.Disk(disk), since); err != nil && ctx.Err() == nil {
			b.o.Log.Warn("could not read a replica back, so removed copies of it stay; retrying", "replica", r.Key, "error", err)
			b.reportFailure(ctx, r, since)
		}
	}
	if wait != readBackRetry {
		b.forget()
	}
	return wait
}

// reportFailure has the copies kept again whose sweep waits for a replica, so that they hold up no other garbage.
func (b *readBacks) reportFailure(ctx context.Context, r *gallery.Replica, since uint64) {
	v := b.o.State.View()
	if v.Cluster().Version < feature.FailedReadBacks || len(v.AwaitingSweep(r.Key.Disk)) == 0 {
		return
	}
	if _, err := b.o.Reports.Report(ctx, &command.ReplicaReadBack{Replica: r.Key, Store: r.Store, Began: since, Failed: true}); err != nil {
		b.o.Log.Debug("could not report a failed read-back", "replica", r.Key, "error", err)
	}
}

// isReader reports whether this node is the first of a store's nodes that is able to read its replicas back.
func (c *Checker) isReader(s *gallery.Store) bool {
	at := slices.Index(s.Nodes, c.o.Self)
	if at < 0 {
		return len(s.Nodes) == 0 // older cluster versions do not record them
	}
	return !slices.ContainsFunc(s.Nodes[:at], c.o.Repos.CanSubstitute) && c.o.Repos.Substitute(s.ID) == ""
}

// readBack reports the replica as read or as damaged.
func (b *readBacks) readBack(ctx context.Context, r *gallery.Replica, disk *gallery.Disk, since uint64) error {
	repo, err := b.repository(r.Repository(), b.rates)
	if err != nil {
		return err
	}
	if _, err := repo.DataKey(ctx); err != nil { // intact bytes are useless without it
		return err
	}
	row := b.o.State.View().Repository(r.Repository())
	var report command.Command = &command.ReplicaReadBack{Replica: r.Key, Store: r.Store, Began: since}
	if bad, err := b.read(ctx, repo, row, disk, since); err != nil {
		if !repo.ObjectFault(ctx, err) || moved(row, b.o.State.View().Repository(row.Key)) {
			return err
		}
		b.o.Log.Error("a read-back found a problem in stored data", "replica", r.Key, "error", err)
		report = &command.ReplicaDamaged{Replica: r.Key, Store: r.Store, Packs: bad}
	}
	if _, err = b.o.Reports.Report(ctx, report); errors.Is(err, gallery.ErrNotFound) || errors.Is(err, gallery.ErrConflict) {
		return nil // the replica has changed, and the next step chooses again
	}
	return err
}

// read verifies the frames of a disk that have not been read since a log index. With an error, it returns the ids of the
// packs at fault.
func (b *readBacks) read(ctx context.Context, repo *repository.Repository, row *gallery.Repository, disk *gallery.Disk,
	since uint64) ([]digest.Digest, error) {
	view, err := b.o.Repos.Open(ctx, row)
	if err != nil {
		return nil, err
	}
	defer view.Release()
	if b.intact == nil {
		b.intact = idset.New(b.o.TempDir, 1<<16)
	}
	r := &diskReader{
		state:  b.o.State,
		key:    row.Key,
		repo:   repo,
		view:   view.View,
		intact: b.intact,
		since:  since,
		maxBad: gallery.MaxDamaged,
	}
	err = r.read(ctx, disk)
	var bad []digest.Digest
	for p := range r.bad {
		bad = append(bad, p.ID)
	}
	slices.SortFunc(bad, digest.Digest.Compare)
	return bad[:min(len(bad), gallery.MaxDamaged)], err
}
