package replication

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"loggia/fsm/state"
	"loggia/node/status"
	"loggia/transfer/buffer"
	"loggia/transfer/pace"
)

// Reasons for stopping a job that are not failures. The next lease adopts the data that it has stored.
var (
	errPaused     = errors.New("replication was paused")
	errUnwanted   = errors.New("the replica is no longer needed")
	errRelocated  = errors.New("the replica was placed on another store")
	errPreempted  = errors.New("preempted by a more urgent replication")
	errStalled    = errors.New("it made no progress")
	errStoreHangs = errors.New("its store does not complete writes")
)

const (
	// packBytes is the buffer of one pack, which is the least that a job needs.
	packBytes = 8 << 20
	// spareBytesPerJob is what a job needs at full speed, for its packs and its requests.
	spareBytesPerJob = 64 << 20
	// releaseReserveBytes holds the decompression buffer of one job, and one request.
	releaseReserveBytes = 2 << 20
	// mostJobs bounds what jobs use outside the pools, such as connections and manifest nodes.
	mostJobs = 16
)

// maxJobs returns how many jobs fit into the pool of packs and its spare memory. One pack stays free for uploads.
func maxJobs(packs *buffer.Pool) int {
	return int(min(mostJobs, max(linkSlots, packs.Budget()/packBytes-1)+packs.SpareBudget()/spareBytesPerJob))
}

// scratchShare returns each job's part of the pool for frames in transit.
func (l *Loop) scratchShare() int64 { return l.o.Scratch.Budget() / max(1, l.jobCount.Load()) }

// step makes one decision and carries it out. It returns when to run again.
func (l *Loop) step(ctx context.Context, v *state.View, work *sync.WaitGroup) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.jobEnded { // v may still show that job's lease, which would pass for one from before a restart
		l.jobEnded = false
		l.Poke()
		return l.o.Clock.Now()
	}
	for _, j := range l.jobs {
		l.stopIfOutdated(v, j)
	}
	l.updateMeasurements(v)
	now := l.o.Clock.Now()
	s, next := l.observe(v, now)
	d := decide(s)

	for key, why := range d.stop {
		l.jobs[key].stop(why)
		if why == errStalled || why == errStoreHangs {
			l.histories[key].evictedUntil = now.Add(evictionTime)
		}
	}
	// The pools are sized for the jobs of one link, and a job whose store hangs cannot return its packs.
	stalls := slices.ContainsFunc(s.demands, func(r *demand) bool { return r.idle >= stallTime || r.storeBound })
	for _, r := range d.start {
		l.start(l.withReserve(ctx, r, s.demands), v, r, stalls || len(l.jobs) >= linkSlots, work)
	}
	l.measure(ctx, d.measure, work)
	for _, r := range s.demands {
		if r.phase != running {
			continue
		}
		j := l.jobs[r.key]
		j.rank.Store(int64(r.rank))
		if r.idle >= stallTime && !r.blocked() && time.Since(j.probed) >= stallTime {
			j.probed = time.Now()
			work.Go(func() { l.o.Sources.Probe(ctx, l.o.State.View(), r.slotLinks()) })
		}
	}
	if len(d.start) > 0 {
		earliest(&next, now.Add(stallTime))
	}
	l.recordWaits(d.waits, now, &next)
	return next
}

// recordWaits passes the waits to status, and moves next to the end of the first handoff delay.
func (l *Loop) recordWaits(waits []wait, now time.Time, next *time.Time) {
	var shown []status.Wait
	for _, w := range waits {
		if len(shown) < status.MaxWaits {
			shown = append(shown, w.describe())
		}
		if w.reason != waitOtherNode {
			continue
		}
		h := l.histories[w.key]
		if h.offered.IsZero() {
			h.offered = now
		}
		for _, delay := range []time.Duration{handoffDelay, blockedHandoffDelay} {
			if end := h.offered.Add(delay); end.After(now) {
				earliest(next, end)
			}
		}
	}
	l.o.Live.SetWaits(shown)
}

// stopIfOutdated stops a job if another node has claimed the replica (D5), the replica was removed, moved or paused, or
// garbage collection may have marked keys that the job relies on. In the last case the job restarts and keeps the data it
// has stored. l.mu is held.
func (l *Loop) stopIfOutdated(v *state.View, j *job) {
	switch row := v.Replica(j.row.Key); {
	case row == nil:
		j.stop(errUnwanted)
	case row.Claim != nil && row.Claim.Node != l.o.Self:
		j.stop(errSuperseded)
	case row.Store != j.row.Store:
		j.stop(errRelocated)
	case v.PauseOf(row) != nil:
		j.stop(errPaused)
	case row.Claim != nil && j.moved(row.Claim.Epoch, v.Repository(row.Repository()).Epoch):
		j.stop(errMoved)
	}
}

// withReserve gives a small release memory for its requests, because those of the jobs that it passes keep theirs for as
// long as they wait for a slow store.
func (l *Loop) withReserve(ctx context.Context, r *demand, all []*demand) context.Context {
	passes := func(other *demand) bool { return l.jobs[other.key] != nil && r.outruns(other) }
	if slices.ContainsFunc(all, passes) {
		return l.o.Scratch.WithReserve(ctx, l.releaseReserve)
	}
	return ctx
}

// start starts a job, which prefers spare memory if it is extra. l.mu is held.
func (l *Loop) start(ctx context.Context, v *state.View, r *demand, extra bool, work *sync.WaitGroup) {
	j := &job{l: l, row: v.Replica(r.key), startedBlocked: r.blocked(), overtakes: len(r.after) > 0, extra: extra}
	if extra {
		ctx = buffer.WithExtra(ctx)
	}
	j.writes, j.discard = context.WithCancel(context.WithoutCancel(ctx))
	ignoreShutdown := context.AfterFunc(ctx, func() { time.AfterFunc(shutdownFlushTimeout, j.discard) })
	ctx, j.cancel = context.WithCancelCause(ctx)
	j.rank.Store(int64(r.rank))
	j.spaceGranted = r.measured

	m := l.measurementOf(r)
	m.stop()
	j.nodes, m.nodes = m.nodes, nil
	// A job that adopts packs does not count them as missing, but other builds cannot find them in the repository yet.
	if !m.missing.done && len(j.row.Epochs()) == 0 {
		j.tally = newTally(l.measured.Poke)
		m.tally = j.tally
	}

	old := l.histories[r.key]
	l.histories[r.key] = &history{linksDown: r.linksDown, reindexUntil: old.reindexUntil, need: old.need, receipts: old.receipts}
	l.jobs[r.key] = j
	l.jobCount.Add(1)
	work.Go(func() {
		defer l.end(j)
		defer ignoreShutdown()
		defer j.discard()
		defer j.cancel(nil)
		j.run(ctx)
	})
}

func (l *Loop) end(j *job) {
	l.mu.Lock()
	delete(l.jobs, j.row.Key)
	l.jobEnded = true
	if m := l.measurements[j.row.Key]; m != nil && m.tally == j.tally {
		m.stop()
	}
	l.jobCount.Add(-1)
	l.mu.Unlock()
	l.Poke()
}

// stop ends the job, which first saves its data if that can be of use. l.mu is held.
func (j *job) stop(why error) {
	if j.stopped == nil {
		j.stopped = why
		j.cancel(why)
	}
	switch why {
	case errUnwanted, errRelocated, errSuperseded, errStoreHangs:
		j.discard()
	}
}

// class returns the bandwidth priority of the job's requests.
func (j *job) class() pace.Class { return classOf(int(j.rank.Load())) }

func classOf(rank int) pace.Class { return pace.Class(max(0, rank)) }
