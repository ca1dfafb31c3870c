package scrub

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/digest"
	"loggia/node/controller/schedule"
	"loggia/node/data/repair"
	"loggia/node/data/stores"
)

// Timing of the scrubs that are queued when a read finds corruption (gallery.Repair).
const (
	repairSpacing = 2 * time.Second  // between two such scrubs of a repository
	repairRetry   = 30 * time.Second // after a failure, or after new data arrived that may replace what is damaged
	repairRecheck = time.Hour        // at most, while damage cannot be repaired
)

// queueRepair covers the findings for which markAffected has queued no repair, such as a lost version record or damage in
// a kept copy.
func (j *job) queueRepair(ctx context.Context) error {
	if !j.broken || slices.ContainsFunc(j.damage.Affected, func(h repair.Holding) bool { return h.Replica != nil }) {
		return nil
	}
	return stores.RequestRepair(ctx, j.o.Reports, j.key, j.damaged())
}

// resupplied reports whether a disk's content has been uploaded again. A read-back then sees only the new packs, so the
// scrub must read the old ones, or their damage would stay in the index.
func resupplied(v *state.View, disk *gallery.Disk) bool {
	return slices.ContainsFunc(v.Uploads(), func(u *gallery.Upload) bool {
		d := v.Disk(u.Disk)
		return d != nil && d.Domain == disk.Domain && d.Root == disk.Root && d.Created.After(disk.Created)
	})
}

// repairDue returns when a repository with damage is scrubbed next.
func (c *Checker) repairDue(r *gallery.Repository) (time.Time, bool) {
	last := r.Checked
	switch {
	case r.Claim != nil && !r.Checking:
		return time.Time{}, false // garbage collection holds the lease
	case last == nil:
	case !r.RepairQueued():
		return last.Ended.Add(c.retryDelay(r)), true
	case last.Failed:
		return last.Ended.Add(min(repairRetry, c.retryDelay(r))), true
	case c.o.Clock.Now().Sub(last.Ended) < repairSpacing:
		return last.Ended.Add(repairSpacing), true
	}
	return time.Time{}, true // ahead of every routine scrub
}

// retryDelay returns the pause after a pass that has left damage. It grows with each such pass, because an object or a
// source that returns does not say so.
func (c *Checker) retryDelay(r *gallery.Repository) time.Duration {
	c.mu.Lock()
	delay := backoff.Policy{Base: repairSpacing, Max: repairRecheck}.Ceiling(c.retries[r.Key])
	c.mu.Unlock()
	if c.o.Period > 0 {
		delay = min(delay, c.o.Quick)
	}
	v := c.o.State.View()
	changed := func(other *gallery.Repository) bool {
		return other.Key.Domain == r.Key.Domain && other.Changed > r.Checked.Claim
	}
	for _, s := range v.Stores("") {
		if r.Checked.More || slices.ContainsFunc(v.RepositoriesOfStore(s.ID), changed) {
			return min(delay, repairRetry)
		}
	}
	return delay
}

func (c *Checker) countRetry(k gallery.RepositoryKey, damageLeft bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retries[k]++
	if !damageLeft {
		delete(c.retries, k)
	}
}

// scheduledPass is pass, but keeps the scheduler's long pause from delaying a repair.
func (c *Checker) scheduledPass(ctx context.Context, k gallery.RepositoryKey, log *slog.Logger) error {
	err := c.pass(ctx, k, log)
	v := c.o.State.View()
	if !errors.Is(err, schedule.ErrLater) || v.Repository(k).Repair == nil && !schedule.Beginnings(v, k.Store)[k].Damaged {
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
