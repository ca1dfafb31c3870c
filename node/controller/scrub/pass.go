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
	"loggia/node/controller/schedule"
	"loggia/transfer/repository"
	"loggia/transfer/scrub"
)

// The bounds of a turn. Its claim keeps the collector away, so one that reads for long gives its place up and goes on after a while.
const (
	maxPassTime       = 10 * time.Minute
	resumeDelay       = time.Minute     // between the parts of a turn
	cursorInterval    = 5 * time.Minute // a crash costs what was read since
	retryDelay        = 30 * time.Minute
	reindexRetryDelay = 10 * time.Second // where nobody may rely on the index meanwhile
	firstScrubDelay   = time.Hour        // after the first copy in a repository began
)

var (
	errTimeUp = errors.New("the scrub pass has ended")
	errYield  = errors.New("another task needs the repository")
)

// due says when a repository's next turn is, if there is one for this node.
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
	case r.Repair != nil:
		return c.repairDue(r)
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

// nextRange is the positions that a turn reads: up to where the round has to be when the next turn begins, for it to end within the period.
func (c *Checker) nextRange(last *gallery.Check, now time.Time) (from, to uint64) {
	var under time.Duration
	if last != nil {
		from, under = uint64(last.Cursor), now.Sub(last.Round)
	}
	to = scrub.End
	if part := float64(under+c.o.Quick) / float64(c.o.Period); part < 1 {
		to = uint64(part * scrub.End)
	}
	return from, max(from, to)
}

// pass checks the next part of a repository, and repairs what it can, under the collector's claim: nothing is deleted meanwhile, and one node of
// the region is at it.
func (c *Checker) pass(ctx context.Context, k gallery.RepositoryKey, log *slog.Logger) (err error) {
	if err := c.o.Settle(ctx); err != nil {
		return err
	}
	v := c.o.State()
	if at, ok := c.due(v.Repository(k), schedule.Beginnings(v, k.Store)[k]); !ok || at.After(c.o.Now()) {
		return schedule.ErrLater // another node was faster
	}
	got, err := c.o.Claims.Take(ctx, k, true, true)
	if errors.Is(err, gallery.ErrClaimed) {
		return schedule.ErrLater
	}
	if err != nil {
		return err
	}
	t := &pass{claim: got.Claim.Epoch, began: c.o.Now(), log: log}
	if got.Checked != nil {
		t.before = *got.Checked
	}
	defer func() { err = errors.Join(err, c.o.Claims.Release(k, t.claim, nil)) }()
	rates := c.o.Own
	if row := c.o.State().Repository(k); row.Repair != nil {
		t.reported = row.Repair.Packs
		if t.urgent = urgent(row); t.urgent {
			rates = c.o.Asked
		}
	}
	repo, err := c.repository(k, rates)
	if err != nil {
		return err
	}
	return t.run(ctx, c, k, repo, got.Checked)
}

// pass is the next part of a repository's check.
type pass struct {
	*job
	claim      uint64
	began      time.Time
	log        *slog.Logger
	before     gallery.Check
	from       uint64 // the part: positions
	to         uint64
	reached    uint64 // everything below was read
	read       scrub.Progress
	listedAt   time.Time // at existence and length of everything
	lastReport time.Time // the cursor
	cancel     context.CancelCauseFunc

	reported []digest.Digest // packs in which reads found damage
	urgent   bool            // it reads only packs that are reported or known to be damaged

	more          bool  // it gives its place to others before its end
	repairDone    bool  // what is bad was repaired, but for what is kept
	repairRefused error // why nothing could be
}

func (t *pass) run(ctx context.Context, c *Checker, k gallery.RepositoryKey, repo *repository.Repository, last *gallery.Check) error {
	t.job = newJob(c, k, repo, discardEvent)
	t.from, t.to = c.nextRange(last, t.began)
	if t.urgent || c.o.Period == 0 {
		t.to = t.from
	}
	t.reached, t.lastReport, t.protectLast, t.onProgress, t.checkYield = t.from, t.began, true, t.handleProgress, t.yieldError
	if t.o.State().Repository(k).Unsure {
		fast, err := c.repository(k, c.o.Asked) // pulls may fail until it is done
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
	t.part = &scrub.Part{From: t.from, To: t.to, Again: slices.Concat(t.before.Damaged, t.reported),
		Reached: func(at uint64) error { return t.advance(inner, at) }}
	err := t.scrub(inner)
	if cause := context.Cause(inner); cause != nil && ctx.Err() == nil {
		err = cause
	}
	if errors.Is(err, errTimeUp) {
		t.more, err = true, nil
	}
	if err == nil && t.broken && t.o.Repair {
		err = t.reportAndRepair(ctx)
	}
	if ctx.Err() != nil || errors.Is(err, errYield) || transient(err) {
		return t.interrupt(err)
	}
	return t.end(ctx, err)
}

// reportAndRepair repairs what is bad. The log hears of it before: whoever writes to the repository from then on counts on no bad pack.
func (t *pass) reportAndRepair(ctx context.Context) error {
	known := t.report(nil)
	known.More = true
	if err := t.commitReport(ctx, known, false); err != nil {
		return err
	}
	err := t.repair(ctx, t.claim)
	if errors.Is(err, gallery.ErrVerification) {
		t.repairRefused, err = err, nil
	}
	t.repairDone = err == nil && t.repairRefused == nil
	return err
}

func discardEvent(v1.CheckEvent) error { return nil }

// transient says whether an error is about the log, or about the claim, and not about the store.
func transient(err error) bool {
	for _, e := range []error{gallery.ErrNoLeader, gallery.ErrUnknownOutcome, gallery.ErrUnavailable, gallery.ErrStaleClaim, gallery.ErrStaleRepository} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// handleProgress gives the turn up where an operator wants the repository.
func (t *pass) handleProgress(p scrub.Progress) {
	t.read = p
	if err := t.yieldError(); err != nil {
		t.cancel(err)
	}
}

// yieldError is errYield where an operator wants the repository, or an urgent repair waits.
func (t *pass) yieldError() error {
	if t.busy.Load() || t.o.State().Repository(t.key).Due() || t.preempted() {
		return errYield
	}
	return nil
}

// advance notes how far the turn is, in the log now and then.
func (t *pass) advance(ctx context.Context, at uint64) error {
	t.reached = at
	now := t.o.Now()
	if t.listedAt.IsZero() {
		t.listedAt = now
	}
	if at == t.to {
		return nil
	}
	// Looking at everything is done anew by each turn: reading gets as long at least.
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

// interrupt ends a turn before its end, and keeps what was read, also while the node stops.
func (t *pass) interrupt(why error) error {
	if t.reached > t.from {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		r := t.report(nil)
		r.More = true
		if err := t.commitReport(ctx, r, false); err != nil {
			return errors.Join(schedule.ErrLater, why, err)
		}
	}
	return errors.Join(schedule.ErrLater, why)
}

// end tells how the turn went.
func (t *pass) end(ctx context.Context, failed error) error {
	r := t.report(failed)
	wrapped := failed == nil && t.reached == scrub.End && r.Cursor == 0
	t.log.Info("checked", "packs", r.Packs, "read", r.ReadPacks, "bytes", r.ReadBytes, "lost", r.Found.Lost, "damaged", r.Found.Damaged,
		"unindexed", r.Found.Unindexed, "unknown", r.Found.Unknown, "repaired", r.Repaired, "round", fmt.Sprintf("%.1f%%", 100*float64(t.reached)/scrub.End), "took", t.o.Now().Sub(t.began).Round(time.Millisecond))
	switch {
	case failed != nil:
		t.log.Error("scrub or repair failed; retrying", "error", failed)
	case r.Message != "":
		t.log.Error("lost or damaged data was not repaired", "why", r.Message)
	}
	return t.commitReport(ctx, r, wrapped)
}

// unread are the objects that were known to be damaged and that the turn has not come to yet.
func (t *pass) unread(found []digest.Digest) (out []digest.Digest) {
	for _, id := range t.before.Damaged {
		if at := scrub.Position(id); (t.listedAt.IsZero() || at >= t.reached && at < t.to) && !slices.Contains(found, id) {
			out = append(out, id)
		}
	}
	return out
}

// capDamaged are as many ids as a report can name. What the log names stays: each new name has others look again at what they rely on.
func (t *pass) capDamaged(damaged []digest.Digest) []digest.Digest {
	if len(damaged) <= gallery.MaxDamaged {
		return damaged
	}
	var named, others []digest.Digest
	last := t.o.State().Repository(t.key).Checked
	for _, id := range damaged {
		if last != nil && slices.Contains(last.Damaged, id) {
			named = append(named, id)
		} else {
			others = append(others, id)
		}
	}
	return append(named, others...)[:gallery.MaxDamaged]
}

// report is how the turn stands. Its cursor stays where it was if more is damaged than the report can name: it is to be found again.
func (t *pass) report(failed error) gallery.Check {
	damaged := t.damaged(t.repairDone)
	unread := t.unread(damaged)
	damaged = append(damaged, unread...)
	out := gallery.Check{Began: t.began, More: t.more, Packs: t.read.PacksTotal, ReadPacks: t.read.ReadPacks, ReadBytes: t.read.ReadBytes,
		Found: t.counts, Repaired: t.repaired, Damaged: t.capDamaged(damaged), Cursor: uint32(t.reached % scrub.End)}
	if len(damaged) > gallery.MaxDamaged && !t.repairDone && t.o.Repair && t.repairRefused == nil {
		out.Cursor = t.before.Cursor
	}
	out.Found.Damaged += int64(len(unread))
	switch {
	case failed != nil:
		out.Failed, out.Message = true, failed.Error()
		if out.Found.Bad() < t.before.Found.Bad() {
			out.Found = t.before.Found // it may not have come to what it knew
		}
	case t.repairRefused != nil:
		out.Message = t.repairRefused.Error()
	case len(t.kept) > 0:
		out.Message = "a damaged replica has no healthy source: publish the image again, or discard the replica with verify --repair"
	}
	out.Message = gallery.ErrorText(out.Message)
	return out
}

func (t *pass) commitReport(ctx context.Context, r gallery.Check, wrapped bool) error {
	_, err := t.o.Reports.Report(ctx, &command.RepositoryChecked{Repository: t.key, Claim: t.claim, Turn: r, Wrapped: wrapped})
	return err
}
