package replicas

import (
	"slices"
	"strings"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

// ChangeSegments adds and removes live segments of a repository. It fails with ErrStaleRepository if the epoch has
// changed, a segment to remove is not live (D5), or a collection has fenced the repository.
func ChangeSegments(tx *state.Tx, k gallery.RepositoryKey, epoch uint64, add []gallery.Segment, remove []digest.Digest) error {
	old := tx.Repository(k)
	if old.Epoch != epoch {
		return apply.Fail(gallery.ErrStaleRepository, "", "the repository's epoch is %d, not %d", old.Epoch, epoch)
	}
	if tx.Now().Before(old.FencedUntil) {
		return apply.Fail(gallery.ErrStaleRepository, "", "garbage collection is changing the repository's index")
	}

	kept := make([]gallery.Segment, 0, len(old.Segments)+len(add))
	gone := 0
	for _, s := range old.Segments {
		if slices.Contains(remove, s.ID) {
			gone++
		} else {
			kept = append(kept, s)
		}
	}
	if gone != len(remove) {
		return apply.Fail(gallery.ErrStaleRepository, "", "a segment to remove is not live, or named twice")
	}

	for _, s := range add {
		if s.Epoch >= tx.Index() {
			return apply.Invalid("", "segments.epoch", "that of a claim granted before")
		}
		if !slices.ContainsFunc(kept, func(l gallery.Segment) bool { return l.ID == s.ID }) {
			kept = append(kept, s)
		}
	}
	if len(kept) > gallery.MaxSegments && !apply.Knows(tx.View, feature.LargeIndexes) {
		return apply.Fail(gallery.ErrLimit, "", "%d live segments, at most %d: merge them", len(kept), gallery.MaxSegments)
	}
	if len(kept) > gallery.MaxLiveSegments {
		return apply.Fail(gallery.ErrLimit, "", "%d live segments, at most %d: delete versions, or use another store",
			len(kept), gallery.MaxLiveSegments)
	}

	if len(add) > 0 || len(remove) > 0 || apply.Knows(tx.View, feature.GarbageCollection) {
		row := *old
		row.Segments = kept
		if apply.Knows(tx.View, feature.GarbageCollection) {
			row.Changed = tx.Index()
		}
		state.Put(tx, &row)
	}
	return nil
}

func repositoryName(k gallery.RepositoryKey) string { return string(k.Store) }

func repositoryCompact(e *apply.Entry, c *command.RepositoryCompact) (*gallery.Repository, error) {
	if e.Store(c.Repository.Store) == nil {
		return nil, apply.NotFound("store", c.Repository.Store)
	}
	if e.Knows(feature.GarbageCollection) {
		if _, err := claimedRepository(e.View, c.Repository, c.Claim); err != nil {
			return nil, err
		}
	}
	if err := ChangeSegments(e.Tx, c.Repository, c.Epoch, c.Add, c.Remove); err != nil {
		return nil, apply.WithResource(err, repositoryName(c.Repository))
	}
	if e.Knows(feature.Scrubs) && len(c.Remove) > 0 { // removed segments may have listed lost chunks, so writers must reload the index
		row := *e.Repository(c.Repository)
		row.Epoch = e.Index()
		state.Put(e.Tx, &row)
	}
	if c.Sure {
		row := *e.Repository(c.Repository)
		row.Unsure = false
		state.Put(e.Tx, &row)
	}
	return withoutSegments(e.Repository(c.Repository)), nil
}

// withoutSegments returns a copy of a repository for use in a result. It omits the segments, which may be many.
func withoutSegments(r *gallery.Repository) *gallery.Repository {
	return &gallery.Repository{
		Key:       r.Key,
		Epoch:     r.Epoch,
		Condemned: r.Condemned,
		Changed:   r.Changed,
		Claim:     r.Claim,
		Last:      r.Last,
		Asked:     r.Asked,
		Checked:   r.Checked,
		Checking:  r.Checking,
		Unsure:    r.Unsure,
	}
}

func repositoryCondemn(e *apply.Entry, c *command.RepositoryCondemn) (*gallery.Repository, error) {
	if e.Store(c.Repository.Store) == nil {
		return nil, apply.NotFound("store", c.Repository.Store)
	}
	old := e.Repository(c.Repository)
	if old.Epoch != c.Epoch {
		return nil, apply.Fail(gallery.ErrStaleRepository, repositoryName(c.Repository),
			"the repository's epoch is %d, not %d", old.Epoch, c.Epoch)
	}
	if old.Condemned != nil {
		return nil, apply.Fail(gallery.ErrConflict, repositoryName(c.Repository),
			"the collection of epoch %d has not ended", old.Condemned.Epoch)
	}

	if e.Knows(feature.GarbageCollection) {
		if err := checkCondemn(e.Tx, c, old); err != nil {
			return nil, err
		}
		if !old.FencedUntil.IsZero() {
			setFence(e.Tx, old, time.Time{})
		}
		if err := ChangeSegments(e.Tx, c.Repository, c.Epoch, c.Add, c.Remove); err != nil {
			return nil, apply.WithResource(err, repositoryName(c.Repository))
		}
	}

	row := *e.Repository(c.Repository)
	row.Epoch = e.Index()
	row.Condemned = &gallery.Condemnation{
		Epoch: e.Index(),
		List:  c.List,
		Time:  e.Now(),
		Claim: c.Claim,
		Began: c.Began,
		Keys:  strings.Join(c.Keys, " "),
	}
	row.Unsure = row.Unsure || row.Condemned.Inline()
	if c.Report != nil {
		row.Last = gcReport(c.Report, c.Claim)
	}
	state.Put(e.Tx, &row)
	return withoutSegments(&row), nil
}

func repositorySwept(e *apply.Entry, c *command.RepositorySwept) (*apply.None, error) {
	row := *e.Repository(c.Repository)
	if row.Condemned == nil || row.Condemned.Epoch != c.Epoch {
		return nil, apply.Fail(gallery.ErrStaleRepository, repositoryName(c.Repository), "no collection of epoch %d is under way", c.Epoch)
	}
	accounted := c.Epoch
	if e.Knows(feature.GarbageCollection) {
		if _, err := claimedRepository(e.View, c.Repository, c.Claim); err != nil {
			return nil, err
		}
		if !row.Condemned.Sweeping {
			return nil, apply.Fail(gallery.ErrConflict, repositoryName(c.Repository), "nothing may be deleted yet")
		}
		accounted = row.Condemned.Began
		row.Last = finishedGCReport(row.Last, e.Now())
		if c.Report != nil {
			row.Last = gcReport(c.Report, c.Claim)
			row.Last.Ended = e.Now()
		}
		if c.Report != nil && e.Knows(feature.StoppedSweeps) {
			accounted = 0 // the tombstones explain what the sweep has left
		}
	}
	row.Condemned = nil
	state.Put(e.Tx, &row)
	for _, t := range e.Tombstones(c.Repository) {
		if t.Index <= accounted && !t.Kept {
			state.Delete(e.Tx, t)
		}
	}
	return nil, nil
}

func repositoryRemove(e *apply.Entry, c *command.RepositoryRemove) (*apply.None, error) {
	row, err := claimedRepository(e.View, c.Repository, c.Claim)
	if err != nil {
		return nil, err
	}
	tombstones := e.Tombstones(c.Repository)
	afterListing := func(t *gallery.Tombstone) bool { return t.Index > c.Claim }
	if !e.RepositoryUnused(c.Repository) || slices.ContainsFunc(tombstones, afterListing) {
		return nil, apply.Fail(gallery.ErrInUse, repositoryName(c.Repository), "the repository may still hold or receive data")
	}
	for _, t := range tombstones {
		state.Delete(e.Tx, t)
	}
	state.Delete(e.Tx, e.LeaseHistory(c.Repository))
	state.Delete(e.Tx, row)
	return nil, nil
}
