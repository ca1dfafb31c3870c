package raftclient

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/internal/steady"
)

// maxUnconfirmedJump is how far the leader's clock may jump forward without holding expiry. A sole voter cannot tell
// a jump from downtime, so this is also the longest outage that needs no operator.
const maxUnconfirmedJump = 24 * time.Hour

const exclusive = math.MaxInt32

// ClockGuard orders the leader's proposals around changes of cluster time. It commits a hold on expiry before the
// first entry that carries a jump, and keeps entries with the old time from following an operator's correction.
type ClockGuard struct {
	clock *steady.Clock
	state State
	log   *slog.Logger

	proposals *semaphore.Weighted // a read-write lock that honors contexts
	// deferred is the hold for a jump that the cluster version cannot store yet.
	deferred atomic.Pointer[command.ExpiryHold]
}

// NewClockGuard returns a guard for the clock that is also the Proposer's Clock.
func NewClockGuard(clock *steady.Clock, state State, log *slog.Logger) *ClockGuard {
	return &ClockGuard{clock: clock, state: state, log: log, proposals: semaphore.NewWeighted(exclusive)}
}

// dueHold returns the hold that must be committed before any other entry, or nil.
func (g *ClockGuard) dueHold() *command.ExpiryHold {
	cluster := g.state.View().Cluster()
	if cluster == nil || cluster.ExpiryHold != nil {
		return nil
	}
	hold := g.deferred.Load()
	if from, to := g.clock.Unconfirmed(); hold == nil && to.Sub(from) > maxUnconfirmedJump {
		hold = &command.ExpiryHold{Reason: gallery.HoldClock,
			Detail: fmt.Sprintf("from %s to %s", from.UTC().Format(time.RFC3339), to.UTC().Format(time.RFC3339))}
		if cluster.Version < feature.ExpiryHold && g.deferred.CompareAndSwap(nil, hold) {
			g.log.Warn("the clock jumped; this process holds expiry until the cluster upgrade is finished", "jump", hold.Detail)
		}
	}
	if cluster.Version < feature.ExpiryHold {
		return nil
	}
	return hold
}

// holdAfterJump commits a hold if the leader's clock has jumped.
func (p *Proposer) holdAfterJump(ctx context.Context) error {
	g := p.Guard
	if g.dueHold() == nil {
		return nil
	}
	if err := g.proposals.Acquire(ctx, exclusive); err != nil {
		return err
	}
	defer g.proposals.Release(exclusive)
	hold := g.dueHold()
	if hold == nil {
		return nil
	}
	res, err := p.append(ctx, command.Header{Principal: "upkeep"}, hold)
	if err != nil {
		return err
	}
	g.deferred.Store(nil)
	g.log.Warn("the clock jumped; expiry is held until an operator runs `loggia operator expiry resume`", "jump", hold.Detail)
	return res.Failure()
}

// ExpiryHeld reports whether the leader must not propose deletions by age or policy. This node must lead.
func (p *Proposer) ExpiryHeld(ctx context.Context) (bool, error) {
	if err := p.holdAfterJump(ctx); err != nil {
		return true, err
	}
	return p.Guard.deferred.Load() != nil || p.Guard.state.View().ExpiryHold() != nil, nil
}

// appendGuarded is append under the rules of the ClockGuard, if there is one.
func (p *Proposer) appendGuarded(ctx context.Context, h command.Header, c command.Command) (command.Result, error) {
	g := p.Guard
	if g == nil {
		return p.append(ctx, h, c)
	}
	if err := p.holdAfterJump(ctx); err != nil {
		return command.Result{}, err
	}
	if c.Kind() == command.KindExpiryResume {
		return p.resumeExpiry(ctx, h, c)
	}
	if err := g.proposals.Acquire(ctx, 1); err != nil {
		return command.Result{}, err
	}
	defer g.proposals.Release(1)
	defer g.clock.Now() // the clock notes this entry's time now, so that idle time after it is no jump
	return p.append(ctx, h, c)
}

func (p *Proposer) resumeExpiry(ctx context.Context, h command.Header, c command.Command) (command.Result, error) {
	g := p.Guard
	if g.clock.Disputed() {
		return command.Result{}, &gallery.Error{
			Kind:    gallery.ErrNotAllowed,
			Op:      "resume expiry",
			Message: "the leader's clock disagrees with most voters; fix it, or run loggia operator raft transfer-leader",
		}
	}
	if err := g.proposals.Acquire(ctx, exclusive); err != nil {
		return command.Result{}, err
	}
	defer g.proposals.Release(exclusive)
	// Wait for the outcome even if the caller leaves, or the next entry could bring the old time back.
	res, err := p.append(context.WithoutCancel(ctx), h, c)
	if err == nil && res.Err == nil && !res.Repeated {
		g.deferred.Store(nil)
		g.clock.Confirm()
	}
	return res, err
}
