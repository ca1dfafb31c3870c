package replicas

import (
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

func repositoryClaim(e *apply.Entry, c *command.RepositoryClaim) (*gallery.Repository, error) {
	s := e.Store(c.Repository.Store)
	if s == nil {
		return nil, apply.NotFound("store", c.Repository.Store)
	}
	if err := apply.CheckNodeInRegion(e.View, c.Node, s.Region); err != nil {
		return nil, err
	}
	row := *e.Repository(c.Repository)
	if row.Claim != nil && row.Claim.Node != c.Node {
		return nil, apply.Fail(gallery.ErrClaimed, repositoryName(c.Repository),
			"node %s is running garbage collection or a scrub on it until %s", row.Claim.Node, row.Claim.Deadline.Format("15:04:05Z"))
	}
	clearClaim(&row)
	row.Claim = &gallery.Claim{Epoch: e.Index(), Node: c.Node, Deadline: e.Now().Add(c.Lease)}
	row.Checking = c.Checking
	RecordLease(e.Tx, c.Repository, !c.Checking)
	if !c.Checking {
		keepUnverifiableCopies(e.Tx, c.Repository)
	}
	state.Put(e.Tx, &row)
	return withoutSegments(&row), nil
}

// EndRepositoryClaim ends the lease on a repository without a report from its holder. The next holder continues from
// the committed state.
func EndRepositoryClaim(tx *state.Tx, r *gallery.Repository) {
	row := *r
	clearClaim(&row)
	state.Put(tx, &row)
}

// clearClaim removes a repository's lease, and what lasts only as long.
func clearClaim(row *gallery.Repository) {
	row.Claim = nil
	row.Checking = false
	row.Work = nil
	row.FencedUntil = time.Time{}
}

// claimedRepository returns the repository if its current lease has the given epoch, and ErrStaleClaim otherwise (D5).
func claimedRepository(view *state.View, k gallery.RepositoryKey, epoch uint64) (*gallery.Repository, error) {
	r := view.Repository(k)
	if r.Claim == nil || r.Claim.Epoch != epoch {
		return nil, apply.Fail(gallery.ErrStaleClaim, repositoryName(k), "garbage collection claim %d is stale", epoch)
	}
	return r, nil
}

func repositoryRelease(e *apply.Entry, c *command.RepositoryRelease) (*apply.None, error) {
	old, err := claimedRepository(e.View, c.Repository, c.Claim)
	if err != nil {
		return nil, err
	}
	row := *old
	clearClaim(&row)
	if c.Report != nil {
		row.Last = gcReport(c.Report, c.Claim)
		row.Last.Ended = e.Now()
	}
	state.Put(e.Tx, &row)
	return nil, nil
}

func repositoryWorking(e *apply.Entry, c *command.RepositoryWorking) (*apply.None, error) {
	old, err := claimedRepository(e.View, c.Repository, c.Claim)
	if err != nil {
		return nil, err
	}
	row, work := *old, c.Work
	row.Work = &work
	state.Put(e.Tx, &row)
	return nil, nil
}

func repositoryFence(e *apply.Entry, c *command.RepositoryFence) (*apply.None, error) {
	old, err := claimedRepository(e.View, c.Repository, c.Claim)
	if err != nil {
		return nil, err
	}
	setFence(e.Tx, old, e.Now().Add(c.For))
	return nil, nil
}

func setFence(tx *state.Tx, old *gallery.Repository, until time.Time) {
	row := *old
	row.FencedUntil = until
	state.Put(tx, &row)
}

func gcReport(r *gallery.Collection, claim uint64) *gallery.Collection {
	out := *r
	out.Claim = claim
	out.Began = out.Began.UTC()
	out.Ended = time.Time{}
	return &out
}

// finishedGCReport returns the report of a garbage collection that has deleted everything on its list.
func finishedGCReport(last *gallery.Collection, now time.Time) *gallery.Collection {
	out := gallery.Collection{}
	if last != nil {
		out = *last
	}
	out.State = gallery.CollectionDone
	out.Reason = ""
	out.Message = ""
	out.Ended = now
	return &out
}

// checkCondemn checks that a deletion list is safe to commit: the collector holds the lease, garbage collection is on,
// and the marked state includes every replica and upload that was completed in the repository. No complete replica can
// then need a listed key.
func checkCondemn(tx *state.Tx, c *command.RepositoryCondemn, old *gallery.Repository) error {
	name := repositoryName(c.Repository)
	if _, err := claimedRepository(tx.View, c.Repository, c.Claim); err != nil {
		return err
	}
	if tx.Cluster().CollectionOff {
		return apply.Fail(gallery.ErrNotAllowed, name, "garbage collection is off (enable it with loggia operator gc on)")
	}
	if old.Unsure && len(c.Keys) == 0 { // an inline list contains only packs without a live chunk
		return apply.Fail(gallery.ErrNotAllowed, name, "the store has not been reindexed since the cluster was recovered")
	}
	if old.Changed > c.Marked {
		return apply.Fail(gallery.ErrStaleRepository, name, "it changed at %d, after the state %d that was marked", old.Changed, c.Marked)
	}
	if c.Marked >= tx.Index() || c.Began > c.Marked {
		return apply.Invalid(name, "marked", "indexes of states before this entry, in order")
	}
	return nil
}

// repositorySweep permits the deletion of the listed keys. The grace period must have passed in state time. Every lease
// from before the RepositoryCondemn must have ended or expired, since its holder might still use those keys.
func repositorySweep(e *apply.Entry, c *command.RepositorySweep) (*apply.None, error) {
	old, err := claimedRepository(e.View, c.Repository, c.Claim)
	if err != nil {
		return nil, err
	}
	name := repositoryName(c.Repository)
	if old.Condemned == nil || old.Condemned.Epoch != c.Epoch {
		return nil, apply.Fail(gallery.ErrStaleRepository, name, "no collection of epoch %d is under way", c.Epoch)
	}
	if e.Cluster().CollectionOff {
		return nil, apply.Fail(gallery.ErrNotAllowed, name, "garbage collection is off (enable it with loggia operator gc on)")
	}
	if over := old.Condemned.Time.Add(c.Grace); e.Now().Before(over) {
		return nil, apply.Fail(gallery.ErrUnavailable, name, "the grace period ends at %s", over.Format(time.RFC3339))
	}
	if epoch := olderClaim(e.Tx, c.Repository, c.Epoch); epoch != 0 {
		return nil, apply.Fail(gallery.ErrUnavailable, name, "claim %d predates the mark phase and is still open", epoch)
	}
	if c.ReadBack {
		requestSweepReadBacks(e.Tx, old)
		return nil, nil
	}
	if err := checkSweepReadBacks(e.View, c.Repository); err != nil {
		return nil, err
	}
	row := *old
	condemned := *old.Condemned
	condemned.Sweeping = true
	row.Condemned = &condemned
	state.Put(e.Tx, &row)
	return nil, nil
}

// olderClaim returns the epoch of an unexpired replica or upload lease in the repository that is older than below, or 0
// if there is none.
func olderClaim(tx *state.Tx, k gallery.RepositoryKey, below uint64) uint64 {
	held := func(c *gallery.Claim) bool {
		return c != nil && c.Epoch < below && !tx.Now().After(c.Deadline)
	}
	for _, r := range tx.ReplicasOfStore(k.Store) {
		if r.Repository() == k && held(r.Claim) {
			return r.Claim.Epoch
		}
	}
	for _, u := range tx.Uploads() {
		if u.State == gallery.UploadOpen && u.Repository() == k && held(&u.Claim) {
			return u.Claim.Epoch
		}
	}
	return 0
}

func repositoryAsk(e *apply.Entry, c *command.RepositoryAsk) (*command.RepositoriesAsked, error) {
	if e.Region(c.Region) == nil {
		return nil, apply.NotFound("region", c.Region)
	}
	if s := e.Store(c.Store); c.Store != "" && (s == nil || s.Region != c.Region) {
		return nil, apply.NotFound("store", c.Store)
	}
	out := &command.RepositoriesAsked{Index: e.Index()}
	for _, s := range e.Stores(c.Region) {
		if c.Store != "" && s.ID != c.Store {
			continue
		}
		for _, k := range e.RepositoryKeys(s.ID) {
			row := *e.Repository(k)
			row.Asked = &gallery.CollectionRequest{
				Index:  e.Index(),
				Time:   e.Now(),
				DryRun: c.DryRun,
				Accept: c.Accept,
				Purge:  c.Purge,
				By:     e.Principal,
			}
			state.Put(e.Tx, &row)
			out.Count++
		}
	}
	return out, nil
}
