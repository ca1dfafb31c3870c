package replication

import (
	"context"
	"errors"
	"fmt"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
)

// Options say how to wait.
type Options struct {
	Log progress.Log // shows a bar for each region
	// ThroughFailures keeps waiting while failed regions retry.
	ThroughFailures bool
	// Progress, if set, gets each status of the version. Its StateAge is set if the node has no leader.
	Progress func(v1.VersionStatus)
}

// ErrDamaged is in the chain of a wait's error if the version needs its data again.
var ErrDamaged = errors.New("damaged")

// errReached stops the event stream once the goal is met.
var errReached = errors.New("reached")

// Wait returns the status of v once it meets the goal. It fails with clierr.ErrSomeFailed if the version is deleted or
// loses a region that the goal needs or names, and once a region has failed and all others are done.
func Wait(ctx context.Context, cl *client.Client, v v1.Version, g Goal, o Options) (v1.VersionStatus, error) {
	want := g.requirement(v)
	if lost := without(targetNames(g.Named), targetNames(v.TargetRegions)); len(lost) == 0 { // else the wait reports them
		if err := g.Check(v); err != nil {
			return v1.VersionStatus{}, err
		}
	}

	board := progress.NewBoard(o.Log.Display())
	defer board.Close()

	var last v1.VersionStatus
	var known bool // last has been received
	var age float64
	err := cl.Watch(ctx, nameOf(v), func(e v1.Event) error {
		switch {
		case e.Type == "deleted":
			return fmt.Errorf("%s was deleted during the wait: %w", e.Key, clierr.ErrSomeFailed)
		case e.Version == nil: // a stream's first event, or a change of the state's age
			age = e.StateAge
		case e.Version.Reason != "": // the import failed and is not retried
			last = *e.Version
			return importFailure(e.Key, last)
		default:
			last, known = *e.Version, true
		}
		if !known {
			return nil
		}
		board.Replace(Bars(last, age))
		if o.Progress != nil {
			status := last
			status.StateAge = age
			o.Progress(status)
		}

		if want.checkTargets(nameOf(v), regionsIn(last, "")) != nil {
			return confirmLoss(ctx, cl, v, want)
		}
		if want.met(last) {
			return errReached
		}
		if failed := want.failedForGood(last); len(failed) > 0 && !o.ThroughFailures {
			if publish.Damaged(last) {
				return fmt.Errorf("%w: %s is %w in %s; publish it again to repair it (see loggia status %[2]s)", clierr.ErrSomeFailed,
					nameOf(v), ErrDamaged, printable.Abridge(failed, MaxRegionLines))
			}
			return fmt.Errorf("%w: %s; replication keeps retrying (see loggia status %s)", clierr.ErrSomeFailed,
				printable.Abridge(failed, MaxRegionLines), nameOf(v))
		}
		return nil
	})

	if errors.Is(err, errReached) {
		board.Close()
		warnOfLeftOut(o.Log, nameOf(v), want.leftOut(last))
		return last, nil
	}
	return last, exit.StoppedWaiting(ctx, err, "replication continues (see loggia status "+nameOf(v)+")")
}

func warnOfLeftOut(log progress.Log, version string, regions []v1.RegionStatus) {
	for _, r := range regions {
		cause := "paused"
		if r.Offline {
			cause = "offline"
		}
		log.Warnf("not waiting for the inherited region %s, which is %s; it gets %s later (see loggia wait %[3]s)",
			r.Region, cause, version)
	}
}

// confirmLoss fails if the version really lacks a region that its status lacks. The status may come from a node that
// has not yet applied the caller's own write. Without a leader, the question stays open until the next event.
func confirmLoss(ctx context.Context, cl *client.Client, v v1.Version, want requirement) error {
	current, err := cl.CurrentVersion(ctx, v.Gallery, v.Image, v.Name)
	switch {
	case err == nil:
		return want.checkTargets(nameOf(v), targetNames(current.TargetRegions))
	case errors.Is(err, gallery.ErrNotFound):
		return fmt.Errorf("%s was deleted during the wait: %w", nameOf(v), clierr.ErrSomeFailed)
	case exit.Code(err) == exit.NoLeader || exit.Code(err) == exit.Unreachable:
		return nil
	}
	return err
}

// importFailure is invalid input if the source is at fault, and a failed region after an outage.
func importFailure(version string, s v1.VersionStatus) error {
	err := fmt.Errorf("%s could not be imported: %s: %s", version, s.Reason, s.LastError)
	switch gallery.Reason(s.Reason) {
	case gallery.ReasonSourceInvalid, gallery.ReasonSourceMissing, gallery.ReasonSourceForbidden:
		return clierr.Usage(err)
	}
	return fmt.Errorf("%w (%w)", err, clierr.ErrSomeFailed)
}
