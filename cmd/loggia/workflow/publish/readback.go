package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/clierr"
)

// verify waits for the read-back of a version, if the cluster makes one. If that finds damage, verify uploads the disks
// again while their sources are still at hand.
func (p Publisher) verify(ctx context.Context, result Result, r Request) (Result, error) {
	if damaged, err := p.awaitReadBack(ctx, result.Version); err != nil || !damaged {
		return result, err
	}
	if _, err := p.Cure(ctx, result.Version, r); err != nil {
		return result, err
	}
	result.Cured = true
	if damaged, err := p.awaitReadBack(ctx, result.Version); err != nil || !damaged {
		return result, err
	}
	return result, fmt.Errorf("%w: %s is damaged again after its repair; check its store (see loggia status), and then repeat the command",
		clierr.ErrSomeFailed, nameOf(result.Version))
}

// errReadBackEnded stops the event stream of awaitReadBack.
var errReadBackEnded = errors.New("the read-back has ended")

func (p Publisher) awaitReadBack(ctx context.Context, v v1.Version) (damaged bool, _ error) {
	var done func()
	err := p.Client.Watch(ctx, nameOf(v), func(e v1.Event) error {
		switch {
		case e.Type == "deleted":
			return fmt.Errorf("it was deleted: %w", clierr.ErrSomeFailed)
		case e.Version == nil:
		case !ReadingBack(*e.Version):
			damaged = Damaged(*e.Version)
			return errReadBackEnded
		case done == nil && p.Waiting != nil:
			done = p.Waiting(nameOf(v) + " reuses data of its only store; reading it back")
		}
		return nil
	})
	if done != nil {
		done()
	}
	if errors.Is(err, errReadBackEnded) {
		return damaged, nil
	}
	return false, fmt.Errorf("%s was created, but is not verified: %w", nameOf(v), err)
}

// ReadingBack reports whether a node is verifying the stored data that a version's upload has reused.
func ReadingBack(s v1.VersionStatus) bool {
	return anyReplica(s, func(r v1.Replica) bool { return r.ReadingBack })
}

// Damaged reports whether a version has a damaged replica, and no region that can serve it.
func Damaged(s v1.VersionStatus) bool {
	damaged := func(r v1.Replica) bool { return r.Reason == string(gallery.ReasonDamaged) }
	serves := func(r v1.RegionStatus) bool { return r.State == string(gallery.ReplicaCompleted) }
	return anyReplica(s, damaged) && !slices.ContainsFunc(s.Regions, serves)
}

func anyReplica(s v1.VersionStatus, test func(v1.Replica) bool) bool {
	return slices.ContainsFunc(s.Regions, func(r v1.RegionStatus) bool { return slices.ContainsFunc(r.Replicas, test) })
}
