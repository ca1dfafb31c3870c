package gc

import (
	"context"
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// maxSweepPause is the longest pause between two attempts at a sweep after which its read-backs still count. It exceeds
// the backoff of a failed job.
const maxSweepPause = 15 * time.Minute

// sweepAttempt is this node's last attempt at a sweep for which it has requested read-backs.
type sweepAttempt struct {
	epoch uint64 // of the deletion list
	at    time.Time
}

// continues reports whether the read-backs of the previous attempt still count.
func (a sweepAttempt) continues(previous sweepAttempt) bool {
	return a.epoch == previous.epoch && a.at.Sub(previous.at) <= maxSweepPause
}

// requestSweep requests permission to delete the keys of a list, and fails with gallery.ErrUnavailable until it has it.
// If the list may have the data of removed replicas, it first has the remaining ones read back, because the read-back
// that released that data is at least a grace period old (D13).
func (j *job) requestSweep(ctx context.Context, c *gallery.Condemnation) error {
	request := command.RepositorySweep{Repository: j.key, Claim: j.epoch, Epoch: c.Epoch, Grace: j.o.Grace}
	released := j.o.State.View().ReleasedCopies(j.key)
	last := j.sweeps[j.key]
	delete(j.sweeps, j.key)

	if len(released) > 0 {
		now := sweepAttempt{epoch: c.Epoch, at: j.o.Clock.Now()}
		if !now.continues(last) {
			readBack := request
			readBack.ReadBack = true
			if _, err := j.o.Reports.Report(ctx, &readBack); err != nil {
				return err
			}
		}
		j.sweeps[j.key] = now
	}
	_, err := j.o.Reports.Report(ctx, &request)
	return err
}

// keepsForOutage reports whether the repository keeps a removed replica whose remaining replicas are unread, but not damaged.
func (j *job) keepsForOutage() bool {
	v := j.o.State.View()
	return slices.ContainsFunc(v.Tombstones(j.key), func(t *gallery.Tombstone) bool {
		return t.Kept && !v.HasReplica(t.Disk, state.Damaged|state.Remains)
	})
}
