package replication

import (
	"context"
	"errors"
	"slices"
	"time"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/failure"
	"loggia/transfer/replicate"
	"loggia/transfer/repository"
)

// noSource commits that the replica has no source. The loop keeps polling for one.
func (j *job) noSource(ctx context.Context) {
	if j.row.Claim != nil {
		j.mu.Lock()
		j.claim = j.row.Claim.Epoch
		j.mu.Unlock()
		j.fail(ctx, replicate.ErrNoSource)
		return
	}
	c := &command.ReplicaFail{
		Replica:   j.row.Key,
		Final:     true,
		Reason:    j.reason(replicate.ErrNoSource),
		Error:     "no reachable region has a complete replica",
		NextRetry: j.l.o.Clock.Now().Add(sourcePollInterval),
	}
	if _, err := j.l.o.Reports.Report(ctx, c); err != nil && ctx.Err() == nil {
		j.l.o.Log.Warn("could not report the replication failure", "error", err)
		_ = backoff.Sleep(ctx, time.Second)
	}
}

func (j *job) fail(ctx context.Context, err error) {
	c := &command.ReplicaFail{
		Replica:   j.row.Key,
		Epoch:     j.epoch(),
		Reason:    j.reason(err),
		Error:     gallery.ErrorText(failure.Cause(err)),
		NextRetry: retry(j.l.o.Clock.Now(), j.row.Attempts),
		Progress:  j.last,
	}
	if _, err := j.l.o.Reports.Report(ctx, c); err != nil && ctx.Err() == nil {
		j.l.o.Log.Warn("could not report the replication failure", "error", err)
		_ = backoff.Sleep(ctx, time.Second)
	}
}

// reasons maps errors to the reasons that operators see. The first match wins.
var reasons = []struct {
	err    error
	reason gallery.Reason
}{
	{gallery.ErrKeyUnavailable, gallery.ReasonKeyUnavailable},
	{blobstore.ErrFull, gallery.ReasonStoreFull},
	{blobstore.ErrForbidden, gallery.ReasonStoreForbidden},
	{repository.ErrDamaged, gallery.ReasonDamaged},
	{repository.ErrMissing, gallery.ReasonDamaged},
	{replicate.ErrCorrupt, gallery.ReasonVerification},
	{blobstore.ErrUnavailable, gallery.ReasonStoreUnavailable},
	{blobstore.ErrThrottled, gallery.ReasonStoreUnavailable},
	{gallery.ErrUnavailable, gallery.ReasonUnreachable},
	{replicate.ErrNoSource, gallery.ReasonNoSource},
}

// reason classifies a failure. NoSource means that no region has a complete replica. If one exists but cannot be read,
// the reason is Unreachable.
func (j *job) reason(err error) gallery.Reason {
	why := reason(err)
	if why == gallery.ReasonNoSource && slices.ContainsFunc(j.l.o.State.View().ReplicasOfDisk(j.row.Key.Disk), (*gallery.Replica).Whole) {
		return gallery.ReasonUnreachable
	}
	return why
}

func reason(err error) gallery.Reason {
	for _, r := range reasons {
		if errors.Is(err, r.err) {
			return r.reason
		}
	}
	return gallery.ReasonInternal
}
