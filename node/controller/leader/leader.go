// Package leader runs the cluster-wide tasks of the leader: it maintains Raft roles, raises the cluster version,
// deletes resource groups, runs template deployments and rollouts, and expires claims and old rows.
package leader

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/raftclient"
)

// Writer commits commands. *raftclient.Proposer implements it.
type Writer interface {
	raftclient.Writer
	// ExpiryHeld reports whether nothing may be deleted by age or policy.
	ExpiryHeld(context.Context) (bool, error)
}

// Members reaches the cluster's nodes.
type Members interface {
	// Understands returns the newest cluster version that a node accepts.
	Understands(ctx context.Context, id gallery.NodeID) (uint32, error)
}

// Retention applies the retention policies once. *service.Galleries implements it.
type Retention interface {
	EnforceRetention(context.Context) error
}

// Raft reads and changes the Raft configuration.
type Raft interface {
	Servers() ([]Server, error)
	AddVoter(ctx context.Context, id gallery.NodeID, address string) error
	AddStandby(ctx context.Context, id gallery.NodeID, address string) error
	Remove(ctx context.Context, id gallery.NodeID) error
	Transfer(ctx context.Context) error // transfers leadership to another voter
}

// Server is a member of the configuration.
type Server struct {
	ID    gallery.NodeID
	Voter bool
}

type Options struct {
	Self      gallery.NodeID
	State     raftclient.State
	Writer    Writer
	Raft      Raft
	Members   Members
	Retention Retention
	Lease     time.Duration // of claims; a new leader waits this long before it expires any
	Clock     steady.Source
	Log       *slog.Logger
}

type Leader struct{ o Options }

func New(o Options) *Leader { return &Leader{o} }

// Lead runs all tasks until ctx ends, which it must when the node loses leadership.
func (l *Leader) Lead(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return l.reconcileRoles(ctx) })
	g.Go(func() error { return l.every(ctx, 5*time.Second, l.claims) })
	g.Go(func() error { return l.every(ctx, time.Minute, l.unlessHeld(l.uploads)) })
	g.Go(func() error { return l.every(ctx, 10*time.Minute, l.requests) })
	g.Go(func() error { return l.every(ctx, time.Minute, l.unreachable) })
	g.Go(func() error { return l.every(ctx, 30*time.Second, l.operations) })
	g.Go(func() error { return l.every(ctx, time.Second, l.groups) })
	g.Go(func() error { return l.every(ctx, 2*time.Second, l.version) })
	g.Go(func() error { return l.every(ctx, time.Minute, l.unlessHeld(l.purgeDeletedVersions)) })
	g.Go(func() error { return l.every(ctx, time.Hour, l.unlessHeld(l.expireActivity)) })
	g.Go(func() error { return l.every(ctx, 10*time.Minute, l.unlessHeld(l.expireTokens)) })
	g.Go(func() error { return l.DriveRollouts(ctx) })
	g.Go(func() error { return l.monitorStores(ctx) })
	g.Go(func() error { return l.every(ctx, time.Minute, l.unlessHeld(l.o.Retention.EnforceRetention)) })
	return g.Wait()
}

// RaiseToFloor takes the place of Lead below command.FloorVersion. It runs only the tasks that raise the cluster version and
// carry out the removal of a lost member. It returns nil at the floor, and otherwise the error of ctx.
func (l *Leader) RaiseToFloor(ctx context.Context) error {
	var tasks errgroup.Group
	running, stop := context.WithCancel(ctx)
	defer stop()
	tasks.Go(func() error { return l.reconcileRoles(running) })
	tasks.Go(func() error {
		return l.every(running, time.Second, func(ctx context.Context) error {
			err := l.version(ctx)
			if raftclient.ClusterVersion(l.o.State) >= command.FloorVersion {
				stop()
			}
			return err
		})
	})
	return cmp.Or(tasks.Wait(), ctx.Err())
}

// every calls a task at intervals. A failed task is retried at the next interval.
func (l *Leader) every(ctx context.Context, d time.Duration, task func(context.Context) error) error {
	t := time.NewTicker(d)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-ctx.Done():
			return nil
		}
		if err := task(ctx); err != nil && ctx.Err() == nil {
			l.o.Log.Warn("leader task failed; retrying", "error", err)
		}
	}
}

func (l *Leader) propose(ctx context.Context, c command.Command) error {
	res, err := l.o.Writer.Propose(ctx, command.Header{Principal: "upkeep", Time: l.o.Clock.Now()}, c)
	if err != nil {
		return err
	}
	return res.Failure()
}

// claims expires the claims that were not renewed. Deadlines are in cluster time. A new leader first waits for one full
// lease, so that every holder has had the chance to renew its claims.
func (l *Leader) claims(ctx context.Context) error {
	v := l.o.State.View()
	now := l.o.Clock.Now()
	led, ok := ctx.Value(sinceKey{}).(time.Time)
	if ok && now.Sub(led) < l.o.Lease {
		return nil
	}
	past := func(c *gallery.Claim) bool { return c.Deadline.Before(now) }
	if slices.ContainsFunc(v.ClaimedReplicas(), func(r *gallery.Replica) bool { return past(r.Claim) }) ||
		slices.ContainsFunc(v.ClaimedRepositories(), func(r *gallery.Repository) bool { return past(r.Claim) }) {
		return l.propose(ctx, &command.ExpireClaims{})
	}
	return nil
}

type sinceKey struct{}

// Since records in the context when this node became the leader.
func Since(ctx context.Context, t time.Time) context.Context {
	return context.WithValue(ctx, sinceKey{}, t)
}

func (l *Leader) uploads(ctx context.Context) error {
	if len(l.o.State.View().UploadsBefore(l.o.Clock.Now(), 1)) == 0 {
		return nil
	}
	return l.propose(ctx, &command.ExpireUploads{})
}

// requestLife is how long the result of a request is kept under its idempotency key (M2).
const requestLife = 24 * time.Hour

func (l *Leader) requests(ctx context.Context) error {
	if len(l.o.State.View().RequestsBefore(l.o.Clock.Now().Add(-requestLife), 1)) == 0 {
		return nil
	}
	return l.propose(ctx, &command.PruneRequests{})
}

const unreachableAfter = 24 * time.Hour

// unreachable fails the replicas that no node has claimed for a day, because their region is partitioned or has no
// nodes. Replication resumes when the region returns.
func (l *Leader) unreachable(ctx context.Context) error {
	v := l.o.State.View()
	now := l.o.Clock.Now()
	for _, region := range v.Regions() {
		rows := v.ReplicasOfRegion(region.Name)
		busy := map[gallery.StoreID]bool{} // stores with a running replication, behind which others are queued
		for _, r := range rows {
			busy[r.Store] = busy[r.Store] || r.Claim != nil
		}
		for _, r := range rows {
			if r.State != gallery.ReplicaUnknown || busy[r.Store] || r.Paused != nil || region.Paused != nil ||
				r.Wanted.IsZero() || now.Sub(r.Wanted) < unreachableAfter {
				continue
			}
			if err := l.propose(ctx, &command.ReplicaFail{
				Replica: r.Key,
				Final:   true,
				Reason:  gallery.ReasonUnreachable,
				Error:   "no node in the region has started this replication",
			}); err != nil {
				return err
			}
		}
	}
	return nil
}
