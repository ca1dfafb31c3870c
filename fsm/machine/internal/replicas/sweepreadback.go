package replicas

import (
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// keepUnverifiableCopies runs before a mark and before a sweep. It keeps the released copies again whose remaining
// replicas cannot be read now, since they would hold up the deletion of all other garbage.
func keepUnverifiableCopies(tx *state.Tx, k gallery.RepositoryKey) {
	if !apply.Knows(tx.View, feature.SweepReadBacks) {
		return
	}
	for _, t := range tx.ReleasedCopies(k) {
		if tx.ReplicaToReadBack(t.Disk) == nil {
			keepAgain(tx, t)
		}
	}
}

// keepAgain turns a released copy into a kept one, which needs a new read-back.
func keepAgain(tx *state.Tx, t *gallery.Tombstone) {
	state.Delete(tx, t)
	row := *t
	row.Kept = true
	row.Index = tx.Index()
	state.Put(tx, &row)
}

// requestSweepReadBacks asks for a read-back of each disk whose released copy a repository's sweep would delete.
func requestSweepReadBacks(tx *state.Tx, repository *gallery.Repository) {
	for _, t := range tx.ReleasedCopies(repository.Key) {
		disk := *tx.Disk(t.Disk)
		disk.ReadBackAfter = tx.Index()
		state.Put(tx, &disk)
	}
	if repository.Last != nil {
		row, last := *repository, *repository.Last
		last.Message = "it deletes removed replicas once a remaining replica of each has been read back"
		row.Last = &last
		state.Put(tx, &row)
	}
}

// checkSweepReadBacks returns ErrUnavailable until the read-backs of requestSweepReadBacks have ended.
func checkSweepReadBacks(view *state.View, k gallery.RepositoryKey) error {
	if !apply.Knows(view, feature.SweepReadBacks) {
		return nil
	}
	for _, t := range view.ReleasedCopies(k) {
		if view.Disk(t.Disk).ReadBackAfter != 0 || view.ReplicaToReadBack(t.Disk) == nil {
			return apply.Fail(gallery.ErrUnavailable, repositoryName(k), "no remaining replica of disk %s has been read back yet", t.Disk)
		}
	}
	return nil
}
