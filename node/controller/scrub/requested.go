package scrub

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/digest"
	"loggia/node/controller/schedule"
)

// Timing of the scrubs that are queued when a read finds corruption (gallery.Repair).
const (
	repairSpacing = 2 * time.Second  // between two such scrubs of a repository
	repairRetry   = 30 * time.Second // after a failure, or after new data arrived that may replace what is damaged
	repairRecheck = time.Hour        // while damage cannot be repaired
)

// repairDue returns when a repository with a Repair is scrubbed next.
func (c *Checker) repairDue(r *gallery.Repository) (time.Time, bool) {
	last := r.Checked
	switch {
	case r.Claim != nil && !r.Checking:
		return time.Time{}, false // garbage collection holds the lease
	case last == nil:
	case r.Repair.Queued && last.Failed, !r.Repair.Queued && (last.More || r.Changed > last.Claim):
		return last.Ended.Add(repairRetry), true
	case !r.Repair.Queued && c.o.Period > 0:
		return last.Ended.Add(min(c.o.Quick, repairRecheck)), true
	case !r.Repair.Queued:
		return last.Ended.Add(repairRecheck), true
	case c.o.Clock.Now().Sub(last.Ended) < repairSpacing:
		return last.Ended.Add(repairSpacing), true
	}
	return time.Time{}, true // ahead of every routine scrub
}

// scheduledPass is pass, but keeps the scheduler's long pause from delaying a queued repair.
func (c *Checker) scheduledPass(ctx context.Context, k gallery.RepositoryKey, log *slog.Logger) error {
	err := c.pass(ctx, k, log)
	if !errors.Is(err, schedule.ErrLater) || !c.o.State.View().Repository(k).RepairQueued() {
		return err
	}
	_ = backoff.Sleep(ctx, repairSpacing)
	return nil
}

// urgent reports whether a read found damage that no scrub has seen. The scrub then reads only the reported packs.
// Repeated reports of known damage are not urgent, so they cannot starve the routine scrub.
func urgent(r *gallery.Repository) bool {
	if !r.RepairQueued() {
		return false
	}
	last := r.Checked
	return last == nil || len(last.Damaged) == 0 && last.Message == "" ||
		slices.ContainsFunc(r.Repair.Packs, func(id digest.Digest) bool { return !slices.Contains(last.Damaged, id) })
}

// preempted reports whether an urgent repair was queued for this node since a routine scrub started.
func (t *pass) preempted() bool {
	if t.urgent {
		return false
	}
	v := t.o.State.View()
	for _, s := range v.Stores(t.o.Region) {
		for _, r := range v.RepositoriesOfStore(s.ID) {
			if urgent(r) && r.Repair.Index > t.claim && (r.Claim == nil || r.Key == t.key) && t.o.Repos.Has(s.ID) {
				return true
			}
		}
	}
	return false
}
