package raftclient

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"loggia/gallery"
	"loggia/internal/backoff"
)

// ReadLog is the part of Raft that Reads needs.
type ReadLog interface {
	IsLeader() bool
	Leader() (gallery.NodeID, bool)
	WaitLeader(ctx context.Context) (gallery.NodeID, error)
	// ReadIndex returns an index that includes every write acknowledged before the call. This node must be the leader.
	ReadIndex(ctx context.Context) (uint64, error)
	// While returns a context that is also canceled when another node becomes the leader.
	While(ctx context.Context, leader gallery.NodeID) (context.Context, context.CancelFunc)
	WaitApplied(ctx context.Context, index uint64) error
}

// ReadForwarder requests a read index from the leader.
type ReadForwarder interface {
	ReadIndex(ctx context.Context, leader gallery.NodeID) (uint64, error)
}

// A read of the default consistency waits for two round trips to the leader, between minReadWait and maxReadWait. Then
// it uses the local state, so that deployments in a partitioned region continue. A strong read fails after
// strongReadTimeout.
const (
	minReadWait       = 500 * time.Millisecond
	maxReadWait       = 3 * time.Second
	strongReadTimeout = 10 * time.Second
)

// Reads provides read barriers and tracks the age of the local state. It is safe for concurrent use.
type Reads struct {
	self      gallery.NodeID
	log       ReadLog
	forwarder ReadForwarder

	mu      sync.Mutex
	current time.Time // when the state was last known to be current
	caught  bool      // the state has been current at least once since the start

	timedOut  atomic.Bool  // a wait for the leader has timed out, and none has succeeded since
	roundTrip atomic.Int64 // nanoseconds that the last successful request for a read index took
}

// NewReads returns a Reads. last is the time of the newest entry in the node's initial state, or zero if it is empty.
// The age of the state counts from there until a leader responds.
func NewReads(self gallery.NodeID, log ReadLog, forwarder ReadForwarder, last time.Time) *Reads {
	if at := time.Now(); last.IsZero() || last.After(at) {
		last = at
	}
	return &Reads{self: self, log: log, forwarder: forwarder, current: last}
}

// Barrier brings the state up to date. Consistency "strong" fails without a leader, "default" waits briefly and then
// accepts stale state, and "stale" does not wait. If the state may be stale, Barrier returns its age.
func (r *Reads) Barrier(ctx context.Context, consistency string) (age time.Duration, stale bool, err error) {
	switch consistency {
	case Stale:
		return r.Age(), true, nil
	case Strong:
		ctx, cancel := context.WithTimeout(ctx, strongReadTimeout)
		defer cancel()
		if err := r.retry(ctx); err != nil {
			return 0, false, &gallery.Error{
				Kind:    gallery.ErrNoLeader,
				Op:      "strong read",
				Message: "timed out waiting for a leader; check that a quorum of voters is running",
				Err:     err,
			}
		}
		return 0, false, nil
	case "", Default:
		// One wait covers a leadership transfer. After that, waiting would only slow every read down.
		if _, known := r.log.Leader(); !known && r.timedOut.Load() {
			return r.Age(), true, ctx.Err()
		}

		bounded, cancel := context.WithTimeout(ctx, min(max(minReadWait, 2*time.Duration(r.roundTrip.Load())), maxReadWait))
		defer cancel()
		if r.retry(bounded) == nil {
			return 0, false, nil
		}
		if ctx.Err() == nil {
			r.timedOut.Store(true)
		}
		return r.Age(), true, ctx.Err()
	}

	return 0, false, &gallery.Error{Kind: gallery.ErrInvalid, Field: "consistency", Message: "must be strong, default or stale"}
}

// After its start a node waits leaderTimeout to hear of a leader, and then catchUpTimeout for the entries
// it has missed. When either expires, it serves the state it has.
const (
	leaderTimeout  = 5 * time.Second
	catchUpTimeout = 20 * time.Second
)

// CatchUp brings the state up to date once after the start. resumed says that the state holds everything this
// node had applied before; if it does not, CatchUp waits for a leader without a timeout.
func (r *Reads) CatchUp(ctx context.Context, resumed bool) error {
	if !resumed {
		return r.retry(ctx)
	}
	bounded, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	_, err := r.log.WaitLeader(bounded)
	if err == nil {
		bounded, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		err = r.retry(bounded)
	}
	r.timedOut.Store(err != nil)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.caught = ctx.Err() == nil
	return nil
}

// CaughtUp reports whether the state has been current at some time since the start.
func (r *Reads) CaughtUp() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.caught
}

// Age is how long ago the state was last known to be current.
func (r *Reads) Age() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.current)
}

// retry repeats the read barrier until it succeeds or ctx ends.
func (r *Reads) retry(ctx context.Context) error {
	for {
		err := r.once(ctx)
		if err == nil {
			return nil
		}
		if backoff.Sleep(ctx, 50*time.Millisecond) != nil {
			return errors.Join(err, ctx.Err())
		}
	}
}

// once passes one read barrier. However long the entries take to arrive, the state is then as new as the request.
func (r *Reads) once(ctx context.Context) error {
	leader, err := r.log.WaitLeader(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	index, err := r.readIndex(ctx, leader)
	if err != nil {
		return err
	}
	r.roundTrip.Store(int64(time.Since(began)))
	if err := r.log.WaitApplied(ctx, index); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.caught = true
	r.timedOut.Store(false)
	if began.After(r.current) {
		r.current = began
	}
	return nil
}

func (r *Reads) readIndex(ctx context.Context, leader gallery.NodeID) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, strongReadTimeout)
	defer cancel()
	if leader == r.self {
		return r.log.ReadIndex(ctx)
	}
	during, over := r.log.While(ctx, leader)
	defer over()
	return r.forwarder.ReadIndex(during, leader)
}

// A node without reads confirms its state ten times per staleness limit, within these bounds.
const (
	minRefreshInterval = time.Second
	maxRefreshInterval = 15 * time.Second
)

// KeepFresh passes a read barrier whenever no read has done so for a while, until ctx ends. Age then counts from the
// last leader contact. maxStale returns the tightest staleness limit in use, or 0 for none.
//
// Heartbeats cannot serve this purpose. They carry no commit index, they also reach a node that is far behind, and a
// delayed one looks like a new one.
func (r *Reads) KeepFresh(ctx context.Context, maxStale func() time.Duration) error {
	for backoff.Sleep(ctx, minRefreshInterval) == nil {
		interval := maxRefreshInterval
		if limit := maxStale(); limit > 0 {
			interval = min(interval, limit/10)
		}
		// The next chance is one pause away.
		if _, known := r.log.Leader(); known && r.Age()+minRefreshInterval > interval {
			_ = r.once(ctx) // a failure shows in Age
		}
	}
	return nil
}

// Confirm reports whether the state could be brought up to date. It does not wait for an election.
func (r *Reads) Confirm(ctx context.Context) bool {
	if _, known := r.log.Leader(); !known {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, maxReadWait)
	defer cancel()
	return r.retry(ctx) == nil
}
