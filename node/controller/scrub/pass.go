package scrub

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/failure"
	"loggia/node/controller/schedule"
	"loggia/node/data/repair"
	"loggia/node/raftclient"
	"loggia/transfer/collect"
	"loggia/transfer/repository"
	"loggia/transfer/scrub"
)

// Timing of scrub passes. A pass holds the lease and so blocks garbage collection. A long pass therefore stops, and
// resumes later.
const (
	maxPassTime       = 10 * time.Minute
	resumeDelay       = time.Minute     // before a stopped pass resumes
	cursorInterval    = 5 * time.Minute // between commits of the cursor; a crash repeats at most this much reading
	retryDelay        = 30 * time.Minute
	reindexRetryDelay = 10 * time.Second // short, because writers cannot use the index meanwhile
	firstScrubDelay   = time.Hour        // after a repository's first replica began
)

// The phases of a pass before and after those of package scrub.
const (
	reindexing = "Reindexing"
	repairing  = "Repairing"
)

var (
	errTimeUp = errors.New("the scrub pass has ended")
	errYield  = errors.New("another task needs the repository")
)

// due returns when this node should next scrub a repository, if at all.
func (c *Checker) due(r *gallery.Repository, b schedule.Beginning) (time.Time, bool) {
	last := r.Checked
	switch {
	case r.Claim != nil && r.Claim.Node != c.o.Self, c.busy.Load():
		return time.Time{}, false
	case r.Unsure && last != nil && last.Failed && r.Condemned.Inline(): // the store is full until the sweep
		return last.Ended.Add(maxPassTime), true
	case r.Unsure && last != nil && last.Failed:
		return last.Ended.Add(reindexRetryDelay), true
	case r.Unsure:
		return b.Stored, true // at once
	case r.Repair != nil, b.Damaged:
		return c.repairDue(r)
	case last != nil && last.More && c.o.Period == 0: // garbage collection has found damage
		return last.Ended, true
	case c.o.Period == 0:
		return time.Time{}, false
	case last == nil:
		return c.pace.Due(r.Key, b.Stored, min(c.o.Quick, firstScrubDelay)), true
	case last.More:
		return c.pace.Due(r.Key, last.Ended, min(c.o.Quick, resumeDelay)), true
	case last.Failed:
		return c.pace.Due(r.Key, last.Ended, min(c.o.Quick, retryDelay)), true
	}
	return c.pace.Due(r.Key, last.Ended, c.o.Quick), true
}

// nextRange returns the range of positions (see scrub.Position) that this pass reads. The range starts at the last
// pass's cursor. It ends where the full scrub cycle must be at the start of the next pass in order to finish within
// Period.
func (c *Checker) nextRange(last *gallery.Check, now time.Time) (from, to uint64) {
	var under time.Duration
	if last != nil {
		from = uint64(last.Cursor)
		if !last.Round.IsZero() { // damage can be reported before the first cycle
			under = min(max(0, now.Sub(last.Round)), c.o.Period)
		}
	}
	to = scrub.End
	if part := float64(under+c.o.Quick) / float64(c.o.Period); part < 1 {
		to = uint64(part * scrub.End)
	}
	return from, max(from, to)
}

// pass scrubs the next part of a repository and repairs what it can. It holds the repository's lease, so nothing is
// deleted meanwhile and no other node scrubs it.
func (c *Checker) pass(ctx context.Context, k gallery.RepositoryKey, log *slog.Logger) (err error) {
	if _, _, err := c.o.Reads.Barrier(ctx, raftclient.Strong); err != nil {
		return err
	}
	v := c.o.State.View()
	if at, ok := c.due(v.Repository(k), schedule.Beginnings(v, k.Store)[k]); !ok || at.After(c.o.Clock.Now()) {
		return schedule.ErrLater // another node was faster
	}

	got, err := c.o.Claims.Take(ctx, k, true, true)
	if errors.Is(err, gallery.ErrClaimed) {
		return schedule.ErrLater
	}
	if err != nil {
		return err
	}

	t := &pass{claim: got.Claim.Epoch, began: c.o.Clock.Now(), log: log}
	if got.Checked != nil {
		t.before = *got.Checked
	}
	defer func() { err = errors.Join(err, c.o.Claims.Release(k, t.claim, nil)) }()
	t.shown = c.o.Claims.ShowProgress(ctx, k, t.claim)
	defer t.shown.Stop()

	rates := c.o.Scheduled
	t.urgent = urgent(c.o.State.View().Repository(k))
	if t.urgent {
		rates = c.o.Requested
	}
	repo, err := c.repository(k, rates)
	if err != nil {
		return err
	}
	return t.run(ctx, c, k, repo, got.Checked)
}

// pass is one scheduled scrub of a part of a repository.
type pass struct {
	*job
	claim      uint64
	began      time.Time
	log        *slog.Logger
	before     gallery.Check
	from       uint64 // the range of positions to read
	to         uint64
	reached    uint64 // everything below this position was read
	read       scrub.Progress
	listedAt   time.Time // when existence and size of all objects had been checked
	lastReport time.Time // of the cursor
	cancel     context.CancelCauseFunc
	shown      *schedule.Progress

	urgent bool // it reads only packs that are reported or known to be damaged
	more   bool // it stopped early, to release the lease
}

func (t *pass) run(ctx context.Context, c *Checker, k gallery.RepositoryKey, repo *repository.Repository, last *gallery.Check) error {
	t.job = newJob(c, k, repo, discardEvent)
	t.from, t.to = c.nextRange(last, t.began)
	if t.urgent || c.o.Period == 0 {
		t.to = t.from
	}
	t.reached = t.from
	t.lastReport = t.began
	t.onProgress = t.handleProgress
	t.checkYield = t.yieldError

	if t.o.State.View().Repository(k).Unsure {
		t.shown.Set(reindexing, 0, 0)
		fast, err := c.repository(k, c.o.Requested) // pulls may fail until it is done
		if err == nil {
			err = newJob(c, k, fast, discardEvent).reindex(ctx, t.claim)
		}
		if err != nil && (ctx.Err() != nil || transient(err)) {
			return t.interrupt(err)
		} else if err != nil {
			return t.end(ctx, err)
		}
		if c.o.Period == 0 {
			return nil
		}
	}

	inner, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	t.cancel = cancel
	suspects, partial := t.o.State.View().Repository(k).Suspects()
	t.part = &scrub.Part{From: t.from, To: t.to, Again: suspects, Reached: func(at uint64) error { return t.advance(inner, at) }}
	for _, h := range t.flagged() {
		if partial || resupplied(t.o.State.View(), h.Disk) { // the state may not list all of the damage
			t.part.Full = append(t.part.Full, collect.Disk{Name: h.Replica.Key.String(), Root: h.Disk.Root, Table: h.Disk.Table})
		}
	}

	err := t.scrub(inner)
	if cause := context.Cause(inner); cause != nil && ctx.Err() == nil {
		err = cause
	}
	if errors.Is(err, errTimeUp) {
		t.more = true
		t.incomplete = true
		err = nil
	}

	if err == nil {
		err = t.markAndRepair(ctx)
	}
	if ctx.Err() != nil || errors.Is(err, errYield) || transient(err) {
		return t.interrupt(err)
	}
	return t.end(ctx, err)
}

// markAndRepair commits the findings first, so that no new writer relies on a bad pack, and then repairs.
func (t *pass) markAndRepair(ctx context.Context) error {
	if t.broken {
		t.shown.Set(repairing, 0, 0)
		known := t.report(nil)
		known.More = true
		if err := t.commitReport(ctx, known, false); err != nil {
			return err
		}
	}
	if err := t.markAffected(ctx, t.claim); err != nil {
		return err
	}
	return t.cure(ctx, t.claim, t.o.Repair)
}

func discardEvent(v1.CheckEvent) error { return nil }

// transient reports whether an error comes from the Raft log or the lease, and not from the store.
func transient(err error) bool {
	for _, e := range []error{gallery.ErrNoLeader, gallery.ErrUnknownOutcome, gallery.ErrUnavailable,
		gallery.ErrStaleClaim, gallery.ErrStaleRepository} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// handleProgress records progress, and cancels the pass if it must yield.
func (t *pass) handleProgress(p scrub.Progress) {
	t.read = p
	t.shown.Set(string(p.Phase), p.Done, p.Total)
	if err := t.yieldError(); err != nil {
		t.cancel(err)
	}
}

// yieldError returns errYield if an operator needs the repository or an urgent repair is waiting.
func (t *pass) yieldError() error {
	v := t.o.State.View()
	row := v.Repository(t.key)
	collectorWaits := row.Due() && row.Condemned == nil && (!v.Cluster().CollectionOff || row.Asked.DryRun)
	if t.busy.Load() || collectorWaits || t.preempted() {
		return errYield
	}
	return nil
}

// advance records the position reached, and commits it every cursorInterval.
func (t *pass) advance(ctx context.Context, at uint64) error {
	t.reached = at
	now := t.o.Clock.Now()
	if t.listedAt.IsZero() {
		t.listedAt = now
	}
	if at == t.to {
		return nil
	}
	// Every pass repeats the check of existence and size, so spend at least as long on reading.
	if now.Sub(t.listedAt) > max(maxPassTime, t.listedAt.Sub(t.began)) {
		return errTimeUp
	}
	if now.Sub(t.lastReport) < cursorInterval {
		return nil
	}
	t.lastReport = now
	r := t.report(nil)
	r.More = true
	return t.commitReport(ctx, r, false)
}

// interrupt ends a pass early and commits its cursor, even during shutdown.
func (t *pass) interrupt(why error) error {
	if t.reached > t.from {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		r := t.report(nil)
		r.More = true
		r.Message = t.whyDamageRemains("the repair was interrupted, for example by loggia verify, and will start again")
		if err := t.commitReport(ctx, r, false); err != nil {
			return errors.Join(schedule.ErrLater, why, err)
		}
	}
	return errors.Join(schedule.ErrLater, why)
}

// end logs and commits the result of the pass.
func (t *pass) end(ctx context.Context, failed error) error {
	if t.o.Repos.LeavesToSubstitute(t.key.Store, failed) {
		return t.interrupt(failed)
	}
	r := t.report(failed)
	if failed == nil {
		r.Message = t.whyDamageRemains(noSource)
	}
	markedDamaged := func(h repair.Holding) bool { return h.Replica != nil && h.Replica.Damaged() }
	replicaDamaged := slices.ContainsFunc(repair.Holdings(t.o.State.View(), t.key), markedDamaged)
	t.countRetry(t.key, r.Message != "" || len(r.Damaged) > 0 || replicaDamaged)
	wrapped := failed == nil && t.reached == scrub.End && r.Cursor == 0
	t.log.Info("checked", "packs", r.Packs, "read", r.ReadPacks, "bytes", r.ReadBytes, "lost", r.Found.Lost, "damaged", r.Found.Damaged,
		"unindexed", r.Found.Unindexed, "unknown", r.Found.Unknown, "repaired", r.Repaired,
		"round", fmt.Sprintf("%.1f%%", 100*float64(t.reached)/scrub.End), "took", t.o.Clock.Now().Sub(t.began).Round(time.Millisecond))
	switch {
	case failed != nil:
		t.log.Error("scrub or repair failed; retrying", "error", failed)
	case r.Message != "":
		t.log.Error("lost or damaged data was not repaired", "why", r.Message)
	}
	return t.commitReport(ctx, r, wrapped)
}

// unread returns the objects that the previous report lists as damaged and that this pass has not reached yet, except
// those in found.
func (t *pass) unread(found []digest.Digest) (out []digest.Digest) {
	for _, id := range t.before.Damaged {
		if at := scrub.Position(id); (t.listedAt.IsZero() || at >= t.reached && at < t.to) && !slices.Contains(found, id) {
			out = append(out, id)
		}
	}
	return out
}

// capDamaged limits the ids to what a report can hold. It prefers those that are already committed, because each new id
// makes writers repeat their lookups.
func (t *pass) capDamaged(damaged []digest.Digest) []digest.Digest {
	if len(damaged) <= gallery.MaxDamaged {
		return damaged
	}
	var named, others []digest.Digest
	last := t.o.State.View().Repository(t.key).Checked
	for _, id := range damaged {
		if last != nil && slices.Contains(last.Damaged, id) {
			named = append(named, id)
		} else {
			others = append(others, id)
		}
	}
	return append(named, others...)[:gallery.MaxDamaged]
}

// report returns the current result of the pass.
func (t *pass) report(failed error) gallery.Check {
	damaged := t.damaged()
	unread := t.unread(damaged)
	damaged = append(damaged, unread...)
	out := gallery.Check{
		Began:     t.began,
		More:      t.more,
		Packs:     t.read.PacksTotal,
		ReadPacks: t.read.ReadPacks,
		ReadBytes: t.read.ReadBytes,
		Found:     t.counts,
		Repaired:  t.repaired,
		Damaged:   t.capDamaged(damaged),
		Cursor:    uint32(t.reached % scrub.End),
	}
	out.Found.Damaged += int64(len(unread))
	if failed != nil {
		out.Failed = true
		out.Message = gallery.ErrorText(failure.Detailed(failed))
		if out.Found.Bad() < t.before.Found.Bad() {
			out.Found = t.before.Found // the pass may have failed before it reached the known damage
		}
	}
	return out
}

// whyDamageRemains returns the report's explanation of why disks are still damaged after the pass, or "" if none are.
// If repairs are enabled, the explanation is afterRepair.
func (t *pass) whyDamageRemains(afterRepair string) string {
	switch {
	case len(t.damage.Affected) == 0:
		return ""
	case !t.o.Repair:
		return "checks.repair is off: run loggia verify --repair --region " + string(t.o.Region)
	}
	return afterRepair
}

func (t *pass) commitReport(ctx context.Context, r gallery.Check, wrapped bool) error {
	_, err := t.o.Reports.Report(ctx, &command.RepositoryChecked{Repository: t.key, Claim: t.claim, Turn: r, Wrapped: wrapped})
	return err
}
