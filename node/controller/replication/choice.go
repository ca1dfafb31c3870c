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

// The reasons for which a copy rests without a failure. What came is kept: the next claim adopts it.
var (
	errPaused    = errors.New("replication was paused")
	errUnwanted  = errors.New("the replica is no longer needed")
	errRelocated = errors.New("the replica was placed on another store")
	errPreempted = errors.New("preempted by a higher-priority replication")
)

// handoffDelay is how long a node leaves a replica to another one of its region that has less to do.
const handoffDelay = 3 * time.Second

// due returns the replicas that this node could make now, ordered by status.Backlog.Rank and then by age. Each node has an order of
// its own among equals, so that they do not all reach for the same. next is brought forward to when another one will be due.
func (l *Loop) due(v *state.View, next *time.Time) []*gallery.Replica {
	now, rows := l.o.Now(), v.ReplicasOfRegion(l.o.Region)
	l.abandon(rows)
	var out []*gallery.Replica
	backlog, ranks := status.NewBacklog(v, l.o.Region), map[*gallery.Replica]int{}
	for _, row := range rows {
		l.reconcileJob(v, row)
		if row.Whole() || row.Paused != nil || !l.o.Depot.Has(row.Store) || row.Claim != nil && row.Claim.Node != l.o.Self {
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

// sourcePollInterval is how often a source is looked for where there is none: a region may come back.
const sourcePollInterval = 30 * time.Second

// sourceless says when to look again for a source of a replica that is said to have none that can be asked, and still has none. The log is not told twice.
func (l *Loop) sourceless(v *state.View, row *gallery.Replica) (again time.Time) {
	if row.Claim != nil || row.Reason != gallery.ReasonNoSource && row.Reason != gallery.ReasonUnreachable {
		return again
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.o.Now()
	if again = l.noSourceUntil[row.Key]; again.After(now) {
		return again
	}
	if disk := v.Disk(row.Key.Disk); disk == nil || len(l.o.Sources.Of(v, disk, row.Key)) > 0 {
		return time.Time{}
	}
	again = now.Add(sourcePollInterval)
	l.noSourceUntil[row.Key] = again
	return again
}

// behind says whether another copy is made in this region first, from which this one is then made without a byte from
// elsewhere. A copy that fails or rests gives its claim up, and holds nobody back.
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

// abandon stops the jobs of replicas that nobody wants any more.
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

// reconcileJob stops the job of a replica that another node has claimed (D5), that was paused, or that relies on keys which a collector has
// condemned (it begins again with what is left, and keeps what it has sent), and tells it the priority of now.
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

// start begins a job unless there is one for the replica, or enough of them: then a less urgent one gives its place. It says when to look again where
// another node may take the replica first: so nothing is interrupted beside a node that has nothing to do.
func (l *Loop) start(ctx context.Context, v *state.View, row *gallery.Replica, work *sync.WaitGroup) (again time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.jobs[row.Key] != nil {
		return
	}
	var less *job
	if len(l.jobs) >= maxJobs {
		if less = l.lessUrgent(row); less == nil {
			return
		}
	}
	if row.Claim == nil && len(l.jobs) > 0 && l.hasLessBusyNode(v) {
		since, seen := l.left[row.Key]
		if !seen {
			since = l.o.Now()
			l.left[row.Key] = since
		}
		if again = since.Add(handoffDelay); again.After(l.o.Now()) {
			return again
		}
	}
	if less != nil {
		less.stop(errPreempted) // the loop looks again when it has ended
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

// hasLessBusyNode says whether another node of the region has fewer replicas in work than this one.
func (l *Loop) hasLessBusyNode(v *state.View) bool {
	return slices.ContainsFunc(v.Nodes(l.o.Region), func(n *gallery.Node) bool {
		return n.ID != l.o.Self && l.o.Alive(n.ID) && len(v.ReplicasOfNode(n.ID)) < len(l.jobs)
	})
}

// lessUrgent returns the job that gives its place to a more urgent replica; l.mu is held. While one gives its place already no other is asked.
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

// nearlyDone says whether all bytes are here: what is left costs less than to begin again.
func (j *job) nearlyDone() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.last.Total > 0 && j.last.Left == 0
}

// class is how urgent the job's requests are.
func (j *job) class() pace.Class { return pace.Class(j.rank.Load()) }
