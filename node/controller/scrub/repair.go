package scrub

import (
	"context"
	"errors"

	"loggia/blobstore/reserve"
	"loggia/node/controller/gc"
	"loggia/node/data/repair"
	"loggia/node/data/stores"
	"loggia/transfer/scrub"
)

// noSource says why a repair has left damage.
const noSource = "some data is intact in no reachable store: bring back a store that has it, or publish the image again"

// repairer returns the Repairer of the job's damage. claim is the repository's lease, or 0 if the job does not hold it.
func (j *job) repairer(claim uint64) *repair.Repairer {
	found := func(ctx context.Context, f scrub.Finding) error { return j.found(ctx, j.o.State.View(), f) }
	return repair.New(repair.Options{
		Key:        j.key,
		Repository: j.repo,
		Claim:      claim,
		State:      j.o.State,
		Reports:    j.o.Reports,
		Sources:    j.o.Sources,
		Pool:       j.o.Pool,
		Encoder:    j.o.Encoder,
		TempDir:    j.o.TempDir,
		Yield:      j.checkYield,
		Found:      found,
	}, j.damage)
}

// repair repairs what the scrub has found. It needs the repository's lease.
func (j *job) repair(ctx context.Context, claim uint64) error {
	if err := gc.Identity(ctx, j.o.State.View(), j.key.Store, j.repo.Store); err != nil {
		return err
	}
	if err := j.repairer(claim).Repair(ctx); err != nil {
		return err
	}
	j.others = nil
	return nil
}

// reindex rebuilds the index from the store, for example after the cluster state was restored from a backup. Writers may
// then rely on the index again, and a scrub repairs the replicas that it has marked.
func (j *job) reindex(ctx context.Context, claim uint64) (err error) {
	ctx = reserve.WithFloorAccess(ctx) // it writes only index segments, and garbage collection waits for it
	j = newJob(j.Checker, j.key, j.repo, j.emit)
	v := j.o.State.View()
	if err := gc.Identity(ctx, v, j.key.Store, j.repo.Store); err != nil {
		return err
	}

	if err := j.keepUnknownCopies(ctx, claim); err != nil {
		return err
	}

	stock, err := scrub.TakeStock(ctx, scrub.Options{
		Repository: j.repo,
		State:      gc.State(v, j.key),
		List:       stores.DeletionList(v.Repository(j.key)),
		TempDir:    j.o.TempDir,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stock.Close()) }()

	repairer := j.repairer(claim)
	packs, err := repairer.Reindex(ctx, stock)
	if err != nil {
		return err
	}

	j.broken = len(j.damage.Packs)+len(j.damage.Affected) > 0
	if j.broken {
		err := gc.ReportDamage(ctx, j.o.State, j.o.Reports, j.key, claim, j.damaged())
		if err = errors.Join(err, j.markAffected(ctx, claim)); err != nil {
			return err
		}
	}

	if err := repairer.TrustIndex(ctx); err != nil {
		return err
	}
	j.o.Log.Info("rebuilt the index from the store", "store", j.key.Store, "slot", j.key.Slot,
		"packs gone", packs.Gone, "packs found", packs.Found)
	return nil
}
