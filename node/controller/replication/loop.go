// Package replication is the controller that creates the replicas that the cluster state assigns to this node's region.
package replication

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/steady"
	"loggia/node/controller/schedule"
	"loggia/node/data/deltas"
	"loggia/node/data/download"
	"loggia/node/data/stores"
	"loggia/node/data/upload"
	"loggia/node/links"
	"loggia/node/raftclient"
	"loggia/node/status"
	"loggia/transfer/buffer"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
	"loggia/transfer/replicate"
)

// Sources finds and tests sources. *Finder implements it.
type Sources interface {
	// Of returns the sources of a disk, nearest first, excluding the replica but.
	Of(v *state.View, disk *gallery.Disk, but gallery.ReplicaKey) []replicate.Source
	// Probe makes the table of links show whether the nodes of some regions respond.
	Probe(ctx context.Context, v *state.View, regions []gallery.RegionName)
}

// Limits says how much bandwidth limits add to a source's stall timeout. *bandwidth.Limiter implements it.
type Limits interface {
	ExtraStallTimeout() time.Duration
}

type Options struct {
	Self    gallery.NodeID
	Region  gallery.RegionName
	State   raftclient.State
	Reports raftclient.Reporter
	Sources Sources
	Seeds   *download.Seeds
	Speeds  *replicate.Speeds // of sources
	Repos   *stores.RepositoryCache
	Deltas  *deltas.Engine // nil: none are requested
	Live    *status.Registry
	Pool    *buffer.Pool // packs
	Scratch *buffer.Pool // frames in transit
	Decoder *codec.Decoder
	Encoder frame.Compressor
	TempDir string
	Limits  Limits
	Nodes   schedule.Roster
	Links   *links.Table
	// A checkpoint also renews the leases that Claims and Uploads hold.
	Claims  *schedule.Claims
	Uploads *upload.Uploads
	Clock   steady.Source
	Log     *slog.Logger
}

// Timing and limits of the loop.
const (
	// Lease is how long a lease lasts without a checkpoint.
	Lease = 2 * time.Minute
	// Beat is how often a node renews its leases and reports progress, in a single checkpoint (M8).
	Beat = 30 * time.Second
)

// Loop runs this node's share of the region's replications.
type Loop struct {
	o        Options
	wake     schedule.Trigger
	measured schedule.Trigger // a comparison has a result
	jobCount atomic.Int64     // len(jobs), for transfers, which must not wait for a step

	measurementPool *buffer.Pool
	releaseReserve  *buffer.Pool

	mu           sync.Mutex
	jobs         map[gallery.ReplicaKey]*job
	jobEnded     bool // since the last step
	histories    map[gallery.ReplicaKey]*history
	measurements map[gallery.ReplicaKey]*measurement
}

func New(o Options) *Loop {
	return &Loop{
		o:               o,
		wake:            schedule.NewTrigger(),
		measured:        schedule.NewTrigger(),
		measurementPool: buffer.New(maxMeasurements * measurementBytes),
		releaseReserve:  buffer.New(releaseReserveBytes),
		jobs:            map[gallery.ReplicaKey]*job{},
		measurements:    map[gallery.ReplicaKey]*measurement{},
	}
}

// Run works until ctx ends. It then releases its leases, so that another node of the region can take over immediately.
func (l *Loop) Run(ctx context.Context) error {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { l.renewLeases(ctx) })
	work.Go(func() { l.watchLinks(ctx) })
	step := func(ctx context.Context, v *state.View) time.Duration {
		next := l.step(ctx, v, &work)
		return max(0, next.Sub(l.o.Clock.Now())) + 10*time.Millisecond // just after it is due
	}
	return schedule.Reconciler{State: l.o.State, Step: step, Trigger: l.wake, Throttle: true, Hints: l.measured}.Run(ctx)
}

// watchLinks requests a step when a link goes up or down while replicas are incomplete, at most once a second.
func (l *Loop) watchLinks(ctx context.Context) {
	changed := l.o.Links.Changed()
	for {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
		changed = l.o.Links.Changed()
		l.mu.Lock()
		if len(l.histories) > 0 {
			l.Poke()
		}
		l.mu.Unlock()
		_ = backoff.Sleep(ctx, time.Second)
	}
}

func (l *Loop) busy(k gallery.ReplicaKey) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.jobs[k] != nil
}

// Poke makes the loop check for work, for example after a store has opened.
func (l *Loop) Poke() { l.wake.Poke() }

// renewLeases commits a checkpoint every Beat, which renews this node's leases and reports its progress.
func (l *Loop) renewLeases(ctx context.Context) {
	t := time.NewTicker(Beat)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
		l.releaseOrphans(ctx)
		c := &command.ReplicaCheckpoint{Node: l.o.Self, Lease: Lease, Claims: l.progress()}
		if len(c.Claims) == 0 && l.o.Uploads.Active() == 0 && !l.o.Claims.Active() {
			continue
		}
		res, err := l.o.Reports.Report(ctx, c)
		if err != nil {
			l.o.Log.Warn("claims could not be renewed", "error", err)
			continue
		}
		if done, ok := res.Value.(*command.Checkpointed); ok {
			l.drop(done.Stale)
		}
	}
}

// releaseOrphans releases leases without a job: those from before a restart, and those whose release failed. Checkpoints
// would otherwise renew them forever and lock out other nodes.
func (l *Loop) releaseOrphans(ctx context.Context) {
	if err := l.o.Claims.Return(ctx, l.o.State.View()); err != nil {
		l.o.Log.Info("failed to release a claim; retrying", "error", err)
	}
	for _, r := range l.o.State.View().ReplicasOfNode(l.o.Self) {
		if l.busy(r.Key) {
			continue
		}
		if _, err := l.o.Reports.Report(ctx, &command.ReplicaRelease{Replica: r.Key, Epoch: r.Claim.Epoch}); err != nil {
			l.o.Log.Info("failed to release the claim; retrying", "replica", r.Key, "error", err)
		}
	}
}

func (l *Loop) progress() []command.ClaimProgress {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []command.ClaimProgress
	for _, j := range l.jobs {
		if p, ok := j.progress(); ok && len(out) < command.MaxCheckpoint {
			out = append(out, p)
		}
	}
	return out
}

// drop stops the jobs whose leases are stale.
func (l *Loop) drop(stale []uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, j := range l.jobs {
		for _, epoch := range stale {
			if j.epoch() == epoch {
				j.stop(errSuperseded)
			}
		}
	}
}

// retry returns the time of the next attempt. It uses exponential backoff with jitter, so that regions do not retry
// together.
func retry(now time.Time, attempts int) time.Time {
	d := backoff.Policy{Base: 2 * time.Second, Max: 5 * time.Minute}.Ceiling(attempts)
	return now.Add(d/2 + rand.N(d/2+1))
}
