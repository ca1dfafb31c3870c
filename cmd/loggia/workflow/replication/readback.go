package replication

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/gallery"
	"loggia/internal/clierr"
)

// ErrDamaged is in the chain of a wait's error if the version needs its data again.
var ErrDamaged = errors.New("damaged")

func isReadingBack(r v1.Replica) bool { return r.ReadingBack }

func anyReplica(s v1.VersionStatus, test func(v1.Replica) bool) bool {
	return slices.ContainsFunc(s.Regions, func(r v1.RegionStatus) bool { return slices.ContainsFunc(r.Replicas, test) })
}

// ReadingBack reports whether a node is verifying the stored data that a version's upload has reused.
func ReadingBack(s v1.VersionStatus) bool { return anyReplica(s, isReadingBack) }

// Damaged reports whether a version has a damaged replica, and no region that can serve it.
func Damaged(s v1.VersionStatus) bool {
	damaged := func(r v1.Replica) bool { return r.Reason == string(gallery.ReasonDamaged) }
	return anyReplica(s, damaged) && len(regionsIn(s, "Completed")) == 0
}

// AwaitReadBack returns the status of v once it is not being read back. It calls waiting first if that takes a wait.
func AwaitReadBack(ctx context.Context, cl *client.Client, v v1.Version, waiting func()) (last v1.VersionStatus, _ error) {
	err := cl.Watch(ctx, nameOf(v), func(e v1.Event) error {
		switch {
		case e.Type == "deleted":
			return fmt.Errorf("%s was deleted during the wait: %w", e.Key, clierr.ErrSomeFailed)
		case e.Version == nil:
			return nil
		case !ReadingBack(*e.Version):
			last = *e.Version
			return errReached
		case !ReadingBack(last):
			last = *e.Version
			waiting()
		}
		return nil
	})
	if errors.Is(err, errReached) {
		return last, nil
	}
	return last, exit.StoppedWaiting(ctx, err, "the read-back continues (see loggia status "+nameOf(v)+")")
}
