package raftclient

import (
	"context"
	"time"

	"loggia/internal/backoff"
)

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
