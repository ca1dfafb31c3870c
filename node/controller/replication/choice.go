package replication

import (
	"cmp"
	"context"
	"errors"
	"hash/fnv"
	"slices"
	"sync"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/status"
	"loggia/transfer/pace"
)

// Reasons for stopping a job that are not failures. The next lease adopts the data that was already stored.
var (
	errPaused    = errors.New("replication was paused")
	errUnwanted  = errors.New("the replica is no longer needed")
	errRelocated = errors.New("the replica was placed on another store")
	errPreempted = errors.New("preempted by a higher-priority replication")
)

// handoffDelay is how long a node leaves a replica to a less busy node of its region.
const handoffDelay = 3 * time.Second

// due returns the replicas that this node could start now, ordered by status.Backlog.Rank and then by age. Each node
// breaks ties differently, so that they do not all compete for the same replica. It moves next earlier if another replica
// becomes due before then.
func (l *Loop) due(v *state.View, next *time.Time) []*gallery.Replica {
	now := l.o.Clock.Now()
	rows := v.ReplicasOfRegion(l.o.Region)
	l.abandon(rows)

	var out []*gallery.Replica
	backlog := status.NewBacklog(v, l.o.Region)
	ranks := map[*gallery.Replica]int{}
	for _, row := range rows {
		l.reconcileJob(v, row)
		if row.Whole() || row.Paused != nil || !l.o.Repos.Has(row.Store) || row.Claim != nil && row.Claim.Node != l.o.Self {
			continue
		}
		if row.Claim == nil && row.NextRetry.After(now) {
			earliest(next, row.NextRetry)
			continue
		}
		if again := l.sourceless(v, row); !again.IsZero() {
			earliest(next, again)
			continue
		}
		if l.behind(v, row) || backlog.Superseded(row) {
			continue
		}
		out, ranks[row] = append(out, row), backlog.Rank(row)
	}

	out = firstReplicas(v, out)
	slices.SortStableFunc(out, func(a, b *gallery.Replica) int {
		return cmp.Or(cmp.Compare(ranks[b], ranks[a]), a.Wanted.Compare(b.Wanted), cmp.Compare(l.tieBreaker(a), l.tieBreaker(b)))
	})
	return out
}

// firstReplicas keeps only the lowest due slot of each disk that the region does not have yet. Replicas that started
// together would each fetch the disk from another region.
func firstReplicas(v *state.View, due []*gallery.Replica) []*gallery.Replica {
	lowest := map[gallery.DiskID]int{}
	for _, row := range due {
		if slot, seen := lowest[row.Key.Disk]; !seen || row.Key.Slot < slot {
			lowest[row.Key.Disk] = row.Key.Slot
		}
	}
	return slices.DeleteFunc(due, func(row *gallery.Replica) bool {
		localSource := func(r *gallery.Replica) bool { return r.Key.Region == row.Key.Region && r.Whole() }
		return row.Key.Slot > lowest[row.Key.Disk] && !slices.ContainsFunc(v.ReplicasOfDisk(row.Key.Disk), localSource)
	})
}

// sourcePollInterval is how often a replica without a source is rechecked, since a region may come back.
const sourcePollInterval = 30 * time.Second

// sourceless returns when to recheck a replica that failed for lack of a source and still has none. Otherwise it returns
// zero. This avoids committing the same failure repeatedly.
func (l *Loop) sourceless(v *state.View, row *gallery.Replica) (again time.Time) {
	if row.Claim != nil || row.Reason != gallery.ReasonNoSource && row.Reason != gallery.ReasonUnreachable {
		return again
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.o.Clock.Now()
	again = l.noSourceUntil[row.Key]
	if again.After(now) {
		return again
	}
	if disk := v.Disk(row.Key.Disk); disk == nil || len(l.o.Sources.Of(v, disk, row.Key)) > 0 {
		return time.Time{}
	}
	again = now.Add(sourcePollInterval)
	l.noSourceUntil[row.Key] = again
	return again
}

// behind reports whether a lower slot of the same disk is being replicated in this region. This replica then waits and
// copies from it locally. A failed or paused replica has no lease, and so blocks nothing.
func (l *Loop) behind(v *state.View, row *gallery.Replica) bool {
	for _, r := range v.ReplicasOfDisk(row.Key.Disk) {
		if r.Key.Region == row.Key.Region && r.Key.Slot < row.Key.Slot && !r.Whole() && (r.Claim != nil || l.busy(r.Key)) {
			return true
		}
	}
	return false
}

func (l *Loop) busy(k gallery.ReplicaKey) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.jobs[k] != nil
}

// abandon stops the jobs of replicas that are no longer in the cluster state.
func (l *Loop) abandon(rows []*gallery.Replica) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.jobs) == 0 {
		return
	}
	for k, j := range l.jobs {
		if !slices.ContainsFunc(rows, func(r *gallery.Replica) bool { return r.Key == k }) {
			j.stop(errUnwanted)
		}
	}
}

func earliest(next *time.Time, t time.Time) {
	if t.Before(*next) {
		*next = t
	}
}

// tieBreaker orders replicas differently on each node.
func (l *Loop) tieBreaker(r *gallery.Replica) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(string(l.o.Self) + r.Key.String())) // never fails
	return h.Sum64()
}

// reconcileJob updates the priority of a replica's job. It stops the job if another node has claimed the replica (D5),
// the replica was moved or paused, or garbage collection may have marked keys that the job relies on. In the last case
// the job restarts and keeps the data it has stored.
func (l *Loop) reconcileJob(v *state.View, row *gallery.Replica) {
	l.mu.Lock()
	defer l.mu.Unlock()
	j := l.jobs[row.Key]
	if j == nil {
		return
	}
	j.rank.Store(int64(row.Priority.Rank()))
	switch {
	case row.Claim != nil && row.Claim.Node != l.o.Self:
		j.stop(errSuperseded)
	case row.Store != j.row.Store:
		j.stop(errRelocated)
	case row.Paused != nil:
		j.stop(errPaused)
	case row.Claim != nil && j.moved(row.Claim.Epoch, v.Repository(row.Repository()).Epoch):
		j.stop(errMoved)
	}
}

// start starts a job for the replica unless it has one. At maxJobs, it preempts a less urgent job instead. If a less busy
// node could take the replica, it first waits for handoffDelay and returns when to retry, so that no job is preempted
// while another node is idle.
func (l *Loop) start(ctx context.Context, v *state.View, row *gallery.Replica, work *sync.WaitGroup) (again time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.jobs[row.Key] != nil {
		return
	}

	var less *job
	if len(l.jobs) >= maxJobs {
		less = l.lessUrgent(row)
		if less == nil {
			return
		}
	}

	if row.Claim == nil && len(l.jobs) > 0 && l.hasLessBusyNode(v) {
		since, seen := l.left[row.Key]
		if !seen {
			since = l.o.Clock.Now()
			l.left[row.Key] = since
		}
		again = since.Add(handoffDelay)
		if again.After(l.o.Clock.Now()) {
			return again
		}
	}

	if less != nil {
		less.stop(errPreempted) // the loop runs again when that job has ended
		return time.Time{}
	}

	delete(l.left, row.Key)
	ctx, cancel := context.WithCancelCause(ctx)
	j := &job{l: l, row: row, cancel: cancel}
	j.rank.Store(int64(row.Priority.Rank()))
	l.jobs[row.Key] = j
	work.Go(func() {
		defer l.end(j)
		defer cancel(nil)
		j.run(ctx)
	})
	return time.Time{}
}

// hasLessBusyNode reports whether another live node of the region has fewer jobs than this one.
func (l *Loop) hasLessBusyNode(v *state.View) bool {
	return slices.ContainsFunc(v.Nodes(l.o.Region), func(n *gallery.Node) bool {
		return n.ID != l.o.Self && l.o.Nodes.Alive(n.ID) && len(v.ReplicasOfNode(n.ID)) < len(l.jobs)
	})
}

// lessUrgent returns the job to preempt for a more urgent replica, or nil. Only one job is stopped at a time. l.mu is
// held.
func (l *Loop) lessUrgent(row *gallery.Replica) *job {
	var least *job
	for _, j := range l.jobs {
		if j.stopped {
			return nil
		}
		if least == nil || j.rank.Load() < least.rank.Load() {
			least = j
		}
	}
	if least.rank.Load() >= int64(row.Priority.Rank()) || least.nearlyDone() {
		return nil
	}
	return least
}

// stop ends the job; l.mu is held.
func (j *job) stop(why error) {
	j.stopped = true
	j.cancel(why)
}

// nearlyDone reports whether all bytes have arrived, so that finishing is cheaper than restarting.
func (j *job) nearlyDone() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.last.Total > 0 && j.last.Left == 0
}

// class returns the bandwidth priority of the job's requests.
func (j *job) class() pace.Class { return pace.Class(j.rank.Load()) }
