package scrub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/controller/gc"
	"loggia/node/data/repair"
	"loggia/node/data/stores"
	"loggia/node/raftclient"
	"loggia/transfer/repository"
	"loggia/transfer/scrub"
)

// progressInterval is the time between progress events.
const progressInterval = time.Second

// job is the scrub of one repository.
type job struct {
	*Checker
	key        gallery.RepositoryKey
	repo       *repository.Repository
	emit       func(v1.CheckEvent) error
	quick      bool
	part       *scrub.Part          // nil: everything
	onProgress func(scrub.Progress) // may be nil
	checkYield func() error         // called between the steps of a repair; an error stops it

	counts     gallery.CheckCounts
	damage     *repair.Damage
	others     []digest.Digest // ids of damaged objects that are not packs
	broken     bool            // something needs repair
	incomplete bool            // damage may lack some packs that are known to be bad
	repaired   int64           // replicas
	lastReport time.Time
	latest     v1.CheckProgress
	unmoved    [2]uint64 // two epochs between which no object has left the repository
}

func newJob(c *Checker, k gallery.RepositoryKey, r *repository.Repository, emit func(v1.CheckEvent) error) *job {
	return &job{Checker: c, key: k, repo: r, emit: emit, checkYield: func() error { return nil }, damage: repair.NewDamage()}
}

// runOnDemand runs a scrub that an operator requested.
func (j *job) runOnDemand(ctx context.Context, withRepair bool) (err error) {
	j.countRetry(j.key, false) // the operator may have brought data back
	if j.o.State.View().Repository(j.key).Unsure {
		if err := j.claimed(ctx, j.reindex); err != nil {
			return err
		}
	}

	suspects, _ := j.o.State.View().Repository(j.key).Suspects()
	j.part = &scrub.Part{To: scrub.End, Again: suspects, Reached: func(uint64) error { return nil }}
	j.incomplete = j.quick
	if err := j.scrub(ctx); err != nil {
		return err
	}
	if err := j.markAffected(ctx, 0); err != nil {
		return err
	}

	if !withRepair {
		return j.queueRepair(ctx)
	}
	if !j.broken && len(j.flagged()) == 0 {
		return nil
	}

	return j.claimed(ctx, func(ctx context.Context, claim uint64) error {
		if err := gc.ReportDamage(ctx, j.o.State, j.o.Reports, j.key, claim, j.damaged()); err != nil {
			return err
		}
		if err := j.cure(ctx, claim, true); err != nil {
			return err
		}

		for _, h := range j.damage.Affected {
			finding := &v1.CheckFinding{Kind: string(scrub.Damaged), Disk: string(h.Disk.ID), Detail: "not repaired: " + noSource}
			if h.Replica != nil {
				finding.Disk = h.Replica.Key.String()
			}
			if err := j.emit(v1.CheckEvent{Type: "finding", Finding: finding}); err != nil {
				return err
			}
		}
		return nil
	})
}

// claimed calls do while holding the repository's lease.
func (j *job) claimed(ctx context.Context, do func(ctx context.Context, claim uint64) error) (err error) {
	row, err := j.acquireLease(ctx)
	if err != nil {
		return fmt.Errorf("claim the repository to repair it: %w", err)
	}
	defer func() { err = errors.Join(err, j.o.Claims.Release(j.key, row.Claim.Epoch, nil)) }()
	return do(ctx, row.Claim.Epoch)
}

// leaseWaitTimeout is how long a repair waits for another node's scrub or garbage collection to end.
const leaseWaitTimeout = maxPassTime + resumeDelay

// acquireLease waits for the repository's lease. A scheduled scrub on this node yields as soon as it notices the
// operator's scrub. One on another node must finish first.
func (j *job) acquireLease(ctx context.Context) (*gallery.Repository, error) {
	bounded, cancel := context.WithTimeout(ctx, leaseWaitTimeout)
	defer cancel()
	for {
		v, watch := j.o.State.Watched()
		claim := v.Repository(j.key).Claim
		if claim == nil || claim.Node == j.o.Self {
			row, err := j.o.Claims.Take(bounded, j.key, true, false)
			if !errors.Is(err, gallery.ErrClaimed) || bounded.Err() != nil {
				return row, err
			}
			continue // another node was faster
		}

		// Show the client that the request is still alive.
		if err := j.emit(v1.CheckEvent{Type: "progress", Progress: &j.latest}); err != nil {
			return nil, err
		}
		tick, end := context.WithTimeout(bounded, progressInterval)
		_ = watch.Wait(tick) // recheck after a change or the timeout
		end()
		if bounded.Err() != nil {
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			return nil, &gallery.Error{
				Kind:     gallery.ErrClaimed,
				Op:       "repair",
				Resource: string(j.key.Store),
				Message:  "node " + string(claim.Node) + " is running a scrub or garbage collection on it; try again later",
			}
		}
	}
}

// scrub finds problems without repairing them.
func (j *job) scrub(ctx context.Context) error {
	v := j.o.State.View()
	return scrub.Run(ctx, scrub.Options{
		Repository: j.repo,
		State:      gc.State(v, j.key),
		List:       stores.DeletionList(v.Repository(j.key)),
		TempDir:    j.o.TempDir,
		Quick:      j.quick,
		Part:       j.part,
		Progress:   j.progress,
		Found:      func(f scrub.Finding) error { return j.found(ctx, v, f) },
	})
}

// found records and emits a finding. The scrub works on an old state, so it first rules out changes by garbage
// collection.
func (j *job) found(ctx context.Context, v *state.View, f scrub.Finding) error {
	if f.Bad() && j.movedSince(v.Repository(j.key)) {
		return &gallery.Error{
			Kind:    gallery.ErrStaleRepository,
			Op:      "verify",
			Message: "garbage collection changed the repository during the scrub; run the scrub again",
		}
	}
	object, err := j.repo.Keys.Parse(f.Key)
	if err == nil && object.Kind == 'g' {
		if ended, err := j.ended(ctx, v); ended || err != nil {
			return err
		}
	}
	count(&j.counts, f.Kind)
	if f.Bad() && f.Kind != scrub.Unknown {
		j.o.Log.Error("scrub found a problem in stored data", "kind", f.Kind, "key", f.Key, "replica", f.Disk, "detail", f.Detail)
		j.record(f)
	}
	return j.emit(v1.CheckEvent{Type: "finding",
		Finding: &v1.CheckFinding{Kind: string(f.Kind), Key: f.Key, Size: f.Size, Disk: f.Disk, Detail: f.Detail}})
}

// record adds a finding to the damage that the job must repair.
func (j *job) record(f scrub.Finding) {
	j.broken = true
	if f.Kind == scrub.Unindexed {
		j.damage.Unindexed = true
	}
	if f.Pack != nil && len(j.damage.Packs) < repair.MaxObjects {
		j.damage.Packs[*f.Pack] = f.Kind
	}
	if len(j.damage.Packs) >= repair.MaxObjects {
		j.incomplete = true
	}
	if f.Record {
		j.damage.Records[f.Disk] = true
	}
	object, err := j.repo.Keys.Parse(f.Key)
	if err != nil || object.Kind == 'g' { // every pass reads the deletion list anyway
		return
	}
	if f.Kind == scrub.Damaged && f.Pack == nil && len(j.others) < repair.MaxObjects {
		j.others = append(j.others, object.ID)
	}
	if object.Kind == 'i' {
		j.damage.Segments[f.Key] = true
	}
}

// moved reports whether objects may have left a repository between two states. The epoch alone does not show that,
// because newly found damage also raises it.
func moved(from, to *gallery.Repository) bool {
	if from.Epoch == to.Epoch {
		return false
	}
	a, b := from.Condemned, to.Condemned
	if (a == nil) != (b == nil) || a != nil && a.Epoch != b.Epoch {
		return true
	}
	live := make(map[gallery.Segment]bool, len(to.Segments))
	for _, s := range to.Segments {
		live[s] = true
	}
	return slices.ContainsFunc(from.Segments, func(s gallery.Segment) bool { return !live[s] })
}

// movedSince is moved for the current state. It compares the segments once for each epoch, and not for each finding.
func (j *job) movedSince(from *gallery.Repository) bool {
	now := j.o.State.View().Repository(j.key)
	epochs := [2]uint64{from.Epoch, now.Epoch}
	if epochs != j.unmoved && moved(from, now) {
		return true
	}
	j.unmoved = epochs
	return false
}

// ended reports whether the garbage collection that was pending in v has finished, which deletes its list.
func (j *job) ended(ctx context.Context, v *state.View) (bool, error) {
	if _, _, err := j.o.Reads.Barrier(ctx, raftclient.Strong); err != nil {
		return false, err
	}
	now := j.o.State.View().Repository(j.key).Condemned
	return now == nil || now.Epoch != v.Repository(j.key).Condemned.Epoch, nil
}

func count(c *gallery.CheckCounts, k scrub.Kind) {
	switch k {
	case scrub.Lost:
		c.Lost++
	case scrub.Damaged:
		c.Damaged++
	case scrub.Unindexed:
		c.Unindexed++
	case scrub.Orphaned:
		c.Orphaned++
	default:
		c.Unknown++
	}
}

// damaged returns the ids of the bad objects that have not been repaired.
func (j *job) damaged() []digest.Digest {
	out := slices.Clone(j.others)
	for p := range j.damage.Packs {
		out = append(out, p.ID)
	}
	slices.SortFunc(out, digest.Digest.Compare)
	return slices.Compact(out)
}

func (j *job) progress(p scrub.Progress) {
	if j.onProgress != nil {
		j.onProgress(p)
	}
	ended := p.Phase == scrub.Reading && p.Packs == p.PacksTotal && p.Packs != j.latest.Packs
	j.latest = v1.CheckProgress{
		Phase:      string(p.Phase),
		Disks:      p.Disks,
		DisksTotal: p.DisksTotal,
		Packs:      p.Packs,
		PacksTotal: p.PacksTotal,
		Bytes:      p.Bytes,
		BytesTotal: p.BytesTotal,
	}
	now := j.o.Clock.Now()
	if j.lastReport.IsZero() { // the first event would have no totals yet
		j.lastReport = now
	}
	if now.Sub(j.lastReport) < progressInterval && !ended {
		return
	}
	j.lastReport = now
	// If the client is gone, its context ends the scrub.
	_ = j.emit(v1.CheckEvent{Type: "progress", Progress: &j.latest})
}
