package scrub

import (
	"context"
	"errors"
	"slices"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/controller/gc"
	"loggia/node/data/repair"
	"loggia/node/data/stores"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/repository"
	"loggia/transfer/scrub"
)

// maxCureRounds limits how often one job repairs and reads back. Damage that is left then waits for the next pass.
const maxCureRounds = 3

// cure repairs what the scrub has found, if withRepair is set, and unmarks the replicas that are whole again. It reads each
// of those in full first, because a scrub does not see the packs below a damaged tree, and may have read only a part of
// the others. It needs the repository's lease.
func (j *job) cure(ctx context.Context, claim uint64, withRepair bool) (err error) {
	if !j.broken && len(j.flagged()) == 0 {
		return nil
	}
	if j.repo, err = j.repository(j.key, j.o.Requested); err != nil {
		return err
	}
	read := idset.New(j.o.TempDir, 1<<16)
	defer func() { err = errors.Join(err, read.Close()) }()

	wasAffected := map[gallery.ReplicaKey]bool{}
	var whole []gallery.ReplicaKey
	for round, more := 0, true; more && round < maxCureRounds; round++ {
		for _, h := range j.damage.Affected {
			if h.Replica != nil {
				wasAffected[h.Replica.Key] = true
			}
		}
		if j.broken && withRepair {
			if err := j.repair(ctx, claim); err != nil {
				return err
			}
		}
		if whole, more, err = j.readBackCured(ctx, wasAffected, read); err != nil {
			return err
		}
		if more { // writers must not rely on the new findings either
			err := gc.ReportDamage(ctx, j.o.State, j.o.Reports, j.key, claim, j.damaged())
			if err = errors.Join(err, j.markAffected(ctx, claim)); err != nil {
				return err
			}
		}
	}
	return j.announceCured(ctx, claim, slices.DeleteFunc(whole, j.damage.Affects), wasAffected)
}

// readBackCured reads the replicas that are marked as damaged or were affected, unless known damage still affects them.
// It returns those that are whole, and whether it has recorded findings. read has the frames that have been verified.
func (j *job) readBackCured(ctx context.Context, wasAffected map[gallery.ReplicaKey]bool,
	read *idset.Set) (whole []gallery.ReplicaKey, found bool, err error) {
	v := j.o.State.View()
	cured := slices.DeleteFunc(repair.Holdings(v, j.key), func(h repair.Holding) bool {
		if h.Replica == nil || j.damage.Affects(h.Replica.Key) {
			return true
		}
		return !wasAffected[h.Replica.Key] && (j.incomplete || v.Standing(h.Replica) != state.Damaged)
	})
	if len(cured) == 0 {
		return nil, false, nil
	}
	view, err := j.repo.Open(ctx, stores.Refs(v.Repository(j.key).Segments))
	if err != nil {
		return nil, false, err
	}
	defer func() { err = errors.Join(err, view.Close()) }()

	for _, h := range cured {
		r := &diskReader{
			state:     j.o.State,
			key:       j.key,
			repo:      j.repo,
			view:      view.Without(func(p index.Pack) bool { return j.damage.Packs[p] != "" }),
			intact:    read,
			maxBad:    repair.MaxObjects,
			yield:     j.checkYield,
			skipTrees: true,
		}
		fault := r.read(ctx, h.Disk)
		if fault == nil {
			whole = append(whole, h.Replica.Key)
			continue
		}
		if !j.repo.ObjectFault(ctx, fault) {
			return nil, false, fault
		}
		found = true
		for _, f := range j.findingsOf(r, h.Replica.Key, fault) {
			if err := j.found(ctx, v, f); err != nil {
				return nil, false, err
			}
		}
	}
	return whole, found, nil
}

// findingsOf describes why the read of a replica has failed with an error that is not the store's.
func (j *job) findingsOf(r *diskReader, replica gallery.ReplicaKey, fault error) (out []scrub.Finding) {
	if len(r.bad) == 0 {
		return []scrub.Finding{{Kind: scrub.Unindexed, Disk: replica.String(), Detail: fault.Error()}}
	}
	for p, err := range r.bad {
		kind := scrub.Damaged
		if errors.Is(err, repository.ErrMissing) || !repository.Unreadable(err) {
			kind = scrub.Lost
		}
		key := j.repo.Keys.Pack(p.Kind, p.Epoch, p.ID)
		out = append(out, scrub.Finding{Kind: kind, Pack: &p, Key: key, Size: p.Size, Disk: replica.String(), Detail: err.Error()})
	}
	return out
}

// announceCured unmarks the replicas that have been read in full, and reports those that were affected as repaired.
func (j *job) announceCured(ctx context.Context, claim uint64, whole []gallery.ReplicaKey, wasAffected map[gallery.ReplicaKey]bool) error {
	for _, k := range whole {
		_, err := j.o.Reports.Report(ctx, &command.ReplicaRepaired{Replica: k, Claim: claim})
		if err != nil && !errors.Is(err, gallery.ErrNotFound) {
			return err
		}
		if !wasAffected[k] {
			continue
		}
		j.repaired++
		j.o.Log.Warn("repaired a replica", "replica", k)
		if err := j.emit(v1.CheckEvent{Type: "repaired", Message: k.String() + " was repaired"}); err != nil {
			return err
		}
	}
	return nil
}
