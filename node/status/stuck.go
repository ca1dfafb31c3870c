package status

import (
	"cmp"
	"fmt"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/internal/steady"
	"loggia/node/health"
	"loggia/node/raftclient"
)

// A replica is stuck if requests for it have failed, and it has not grown by stuckBytes for stuckTimeout. An attempt that
// waits for its store cannot grow, so that time counts only after an attempt has failed.
const (
	stuckTimeout = 80 * time.Second
	stuckBytes   = 256 << 10
)

// queuedAfter is how long a retry may be overdue before the replica is taken to wait for other transfers.
const queuedAfter = 5 * time.Second

// StuckReplicas finds the replicas of a region that come no further. A transfer's rate cannot tell, because each retry
// receives a few bytes. It is not safe for concurrent use.
type StuckReplicas struct {
	Region gallery.RegionName
	State  raftclient.State
	Own    *Registry
	Clock  steady.Source

	marks    map[gallery.ReplicaKey]progressMark
	advanced time.Time // when any replica last grew
}

// progressMark is the furthest that any attempt at a replica has come.
type progressMark struct {
	bytes   int64
	reached time.Time
	retries int    // of the running attempt, at the last check
	failure string // the latest since then, if any
	aborted bool   // an attempt has failed since then

	outageRetry time.Time // the replica's NextRetry, if its backoff ran during an outage of its store
}

// isQueued reports whether a replica could be retried, but waits while others grow. Its last error then says nothing
// about the present.
func (s *StuckReplicas) isQueued(r *gallery.Replica) bool {
	overdue := r.Claim == nil && s.Clock.Now().Sub(r.NextRetry) > queuedAfter
	return overdue && time.Since(s.advanced) < stuckTimeout
}

// Problems implements health.Source.
func (s *StuckReplicas) Problems() []v1.Problem {
	v := s.State.View()
	running := map[Key]Detail{}
	transfers, _ := s.Own.All()
	for _, d := range transfers {
		running[d.Key] = d
	}

	marks := map[gallery.ReplicaKey]progressMark{}
	var stuck []gallery.ReplicaKey
	for _, r := range v.ReplicasOfRegion(s.Region) {
		if r.Whole() || v.PauseOf(r) != nil || r.Claim == nil && r.LastError == "" {
			continue
		}

		d := running[Key{string(r.Key.Disk), r.Key.Slot}]
		mark, known := s.marks[r.Key]
		// A backoff can outlast the outage that caused it. Only the next attempt tells whether the replica is stuck.
		store := v.Store(r.Store)
		inOutage := store != nil && store.State != gallery.StoreOK
		afterOutage := !inOutage && r.Claim == nil && !r.NextRetry.IsZero() && r.NextRetry.Equal(mark.outageRetry)
		bytes := max(d.Have+d.Sent, r.Progress.Have+r.Progress.Sent)
		switch {
		case !known || s.isQueued(r) || afterOutage:
			mark = progressMark{bytes: max(bytes, mark.bytes), reached: time.Now()}
		case bytes >= mark.bytes+stuckBytes:
			mark = progressMark{bytes: bytes, reached: time.Now()}
			s.advanced = mark.reached
		case r.Claim == nil:
			mark.failure = r.LastError
			mark.aborted = true
		case d.Store.Mostly && !mark.aborted:
			mark = progressMark{bytes: mark.bytes, reached: time.Now()}
		case d.Retries > mark.retries:
			mark.failure = "requests to " + cmp.Or(d.Source, "the source") + " fail or stall"
		}
		mark.retries = d.Retries
		if inOutage || afterOutage {
			mark.outageRetry = r.NextRetry
		}
		marks[r.Key] = mark

		if mark.failure != "" && time.Since(mark.reached) >= stuckTimeout {
			stuck = append(stuck, r.Key)
		}
	}
	s.marks = marks

	if len(stuck) == 0 {
		return nil
	}

	p := v1.Problem{
		Subject: string(s.Region),
		Region:  string(s.Region),
		Detail: fmt.Sprintf("replicas that make no progress: %d, such as that of %s: %s", len(stuck),
			printable.List(v.DiskNames([]gallery.DiskID{stuck[0].Disk})), marks[stuck[0]].failure),
		Advice: "Check the stores, and the network to the source. For each replica, run: loggia status --region " + string(s.Region),
	}
	if store := v.Store(v.Replica(stuck[0]).Store); store != nil {
		p.Store = store.Path()
	}
	return []v1.Problem{health.ReplicationStuck.New(p)}
}
