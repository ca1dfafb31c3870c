package links

import (
	"context"
	"log/slog"
	"time"

	"loggia/gallery"
	"loggia/internal/backoff"
)

const (
	handoverInterval = 2500 * time.Millisecond
	// settleTime is how long a voter must have been the better leader. When a node fails or returns, all others have
	// noticed and shared that by then. A witness waits less, because it does not act on a difference between links.
	settleTime        = 15 * time.Second
	witnessSettleTime = 5 * time.Second
	handoverTimeout   = 10 * time.Second
	// Writes wait during an attempt. The pause before the next one with the same voter therefore doubles.
	minHandoverPause = 15 * time.Second
	maxHandoverPause = 4 * time.Minute
)

// Leadership is the Raft role of this node.
type Leadership interface {
	Cluster
	// HandOver makes a voter the leader.
	HandOver(ctx context.Context, to gallery.NodeID) error
}

// Handover is the leader task that moves the leadership to a voter that more nodes reach, and away from a witness.
type Handover struct {
	Table *Table
	Raft  Leadership
	Log   *slog.Logger

	attempts map[gallery.NodeID]attempt // kept between terms, because the leadership may come back
}

type attempt struct {
	at    time.Time
	pause time.Duration
}

// Lead runs until ctx ends, which it must when the node loses leadership. Calls must not overlap.
func (h *Handover) Lead(ctx context.Context) error {
	// Counted in checks and not by the clock, because a process that was paused has not watched its links.
	var betterFor map[gallery.NodeID]time.Duration
	for backoff.Sleep(ctx, handoverInterval) == nil {
		before := betterFor
		betterFor = map[gallery.NodeID]time.Duration{}
		better := h.Table.betterLeaders(h.Raft.View().Members)
		for _, c := range better {
			betterFor[c.ID] = before[c.ID] + handoverInterval
		}
		for rank, c := range better {
			if last := h.attempts[c.ID]; time.Since(last.at) < last.pause {
				continue
			}
			waited := betterFor[c.ID]
			if rank > 0 { // the report of the best voter may just have arrived later
				waited -= 2 * pingInterval
			}
			proven := c.gain > c.untested && waited > settleTime
			if proven || c.gain == 0 && waited > witnessSettleTime {
				h.handOver(ctx, c)
				break
			}
		}
	}
	return nil
}

func (h *Handover) handOver(ctx context.Context, to candidate) {
	if h.attempts == nil {
		h.attempts = map[gallery.NodeID]attempt{}
	}
	pause := minHandoverPause
	if last := h.attempts[to.ID]; time.Since(last.at) < last.pause+2*settleTime {
		pause = min(2*last.pause, maxHandoverPause)
	}
	h.attempts[to.ID] = attempt{time.Now(), pause}

	if to.gain > 0 {
		h.Log.Warn("transferring leadership to a voter that more nodes reach", "to", to.ID, "more", to.gain)
	} else {
		h.Log.Info("this node is a witness; transferring leadership", "to", to.ID)
	}
	bounded, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	if err := h.Raft.HandOver(bounded, to.ID); err != nil && ctx.Err() == nil {
		h.Log.Info("leadership transfer failed", "to", to.ID, "error", err)
	}
}
