package replication

import (
	"context"
	"sync"
	"time"

	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/pace"
	"loggia/transfer/replicate"
)

const (
	// maxMeasurements is how many manifests a node compares at a time without a job, and linkSlots of them per link.
	maxMeasurements = 4
	// measurementBytes is the memory of each: one buffer to decompress, and one for its request. It has a pool of its own,
	// because the transfers that a small release should pass may hold all of theirs.
	measurementBytes = 2 << 20
	// unmeasurableTime is how long no replica waits for a measurement that has failed.
	unmeasurableTime = time.Minute
	// maxKeptNodes limits the bytes of the manifest nodes that measurements keep for later jobs.
	maxKeptNodes = 8 << 20
)

// measureBackoff delays the repetition of a failed measurement that could let a small release pass. The first delay is
// short, because a timeout tries only one source, which then ranks last.
var measureBackoff = backoff.Policy{Base: time.Second, Max: unmeasurableTime}

// measurement is what the loop knows about the missing data of an incomplete replica. Loop.mu guards it.
type measurement struct {
	repository gallery.RepositoryKey
	missing    estimate
	nodes      *replicate.Peeked // downloaded so far

	failures int // consecutive
	failedAt time.Time

	// Of the comparison in progress, which is the job's own if cancel is nil.
	tally   *tally
	cancel  context.CancelFunc
	arrived []estimate // the disks that were completed since it began
}

// collect takes over the result of the comparison in progress, once that says more than an earlier one.
func (m *measurement) collect() {
	if m.tally == nil {
		return
	}
	e := m.tally.estimate()
	done := e.done
	for _, other := range m.arrived {
		e = e.without(other)
	}
	if done || e.bytes >= m.missing.bytes {
		m.missing = e
	}
	if done {
		m.tally = nil
	}
}

// stop ends the comparison in progress, and keeps what it has found.
func (m *measurement) stop() {
	m.collect()
	if m.cancel != nil {
		m.cancel()
	}
	m.tally = nil
	m.cancel = nil
	m.arrived = nil
}

// updateMeasurements collects the results, and forgets the replicas that are complete or gone. A completed disk is
// subtracted from the others, because measuring them all again would make a backfill quadratic. l.mu is held.
func (l *Loop) updateMeasurements(v *state.View) {
	var completed []*measurement
	for key, m := range l.measurements {
		m.collect()
		row := v.Replica(key)
		if row != nil && !row.Whole() && row.Repository() == m.repository {
			continue
		}
		m.stop()
		delete(l.measurements, key)
		if row != nil && row.Repository() == m.repository {
			completed = append(completed, m)
		}
	}
	for _, c := range completed {
		for _, m := range l.measurements {
			if m.repository != c.repository {
				continue
			}
			m.missing = m.missing.without(c.missing)
			if m.cancel != nil && m.tally != nil {
				m.arrived = append(m.arrived, c.missing)
			}
		}
	}
}

// measurementOf returns a replica's measurement, and creates it if necessary. l.mu is held.
func (l *Loop) measurementOf(r *demand) *measurement {
	m := l.measurements[r.key]
	if m == nil {
		m = &measurement{repository: r.target}
		l.measurements[r.key] = m
	}
	return m
}

// measure runs the first of the wanted measurements, and stops all others. l.mu is held.
func (l *Loop) measure(ctx context.Context, wanted []*demand, work *sync.WaitGroup) {
	chosen := map[*measurement]bool{}
	perLink := map[gallery.RegionName]int{}
	for _, r := range wanted {
		m := l.measurementOf(r)
		if byJob := m.tally != nil && m.cancel == nil; !byJob {
			if len(chosen) == maxMeasurements || perLink[r.bestLink()] == linkSlots {
				continue
			}
			chosen[m] = true
			perLink[r.bestLink()]++
		}
		if m.tally == nil {
			l.startMeasurement(ctx, r, m, work)
		}
		if m.tally != nil {
			m.tally.watch(r.missing.bytes)
		}
	}
	for _, m := range l.measurements {
		if m.cancel != nil && !chosen[m] {
			m.stop()
		}
	}
}

// startMeasurement compares a replica's manifest with its repository in the background. l.mu is held.
func (l *Loop) startMeasurement(ctx context.Context, r *demand, m *measurement, work *sync.WaitGroup) {
	m.stop()
	ctx = peer.WithMeasurement(ctx)
	ctx, cancel := context.WithCancel(peer.WithClass(ctx, func() pace.Class { return classOf(r.rank) }))
	t := newTally(l.measured.Poke)
	m.tally = t
	m.cancel = cancel
	earlier := m.nodes

	// A read of a store that hangs may never return, so the timeout does not wait for the goroutine.
	fail := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if m.tally == t {
			m.stop()
			m.failures++
			m.failedAt = l.o.Clock.Now()
			l.Poke()
		}
	}
	timeout := time.AfterFunc(stallTime, fail)
	ctx = peer.WithArrivals(ctx, func(int) { timeout.Reset(stallTime) })
	work.Go(func() {
		defer cancel()
		nodes, whole, err := l.compare(ctx, r.key, earlier, func(chunks []chunk.Ref, stored int64) {
			timeout.Reset(stallTime)
			t.add(chunks, stored)
		})
		timeout.Stop()
		if err != nil && ctx.Err() == nil {
			l.o.Log.Debug("failed to measure the missing data", "replica", r.key, "error", err)
			fail()
		}

		l.mu.Lock()
		defer l.mu.Unlock()
		if err == nil {
			t.finish(whole)
			m.failures = 0
		}
		if more := nodes.Size() - m.nodes.Size(); more > 0 && l.keptNodes()+more <= maxKeptNodes && l.jobs[r.key] == nil {
			m.nodes = nodes
		}
	})
}

func (l *Loop) keptNodes() (bytes int) {
	for _, m := range l.measurements {
		bytes += m.nodes.Size()
	}
	return bytes
}

// compare finds the missing data of a replica without a lease.
func (l *Loop) compare(
	ctx context.Context, key gallery.ReplicaKey, earlier *replicate.Peeked, missing func([]chunk.Ref, int64),
) (nodes *replicate.Peeked, whole bool, err error) {
	v := l.o.State.View()
	row, disk := v.Replica(key), v.Disk(key.Disk)
	if row == nil || disk == nil {
		return nil, false, errUnwanted
	}
	view, err := l.o.Repos.Open(ctx, v.Repository(row.Repository()))
	if err != nil {
		return nil, false, err
	}
	defer view.Release()

	o := replicate.Options{
		Disk:    identity(disk),
		Peeked:  earlier,
		Sources: l.o.Sources.Of(v, disk, key),
		Speeds:  l.o.Speeds,
		TempDir: l.o.TempDir,
		Pool:    l.measurementPool,
		Decoder: l.o.Decoder,
		Missing: missing,
	}
	if old := base(v, disk, row); old != nil && view.Sound == view.View {
		o.Base = identity(old)
	}
	return replicate.Measure(context.WithValue(ctx, requestPoolKey{}, l.measurementPool), view.Sound, o)
}

// requestPoolKey is the context key of a pool that replaces Finder.Scratch.
type requestPoolKey struct{}

func (f *Finder) requestPool(ctx context.Context) *buffer.Pool {
	if pool, ok := ctx.Value(requestPoolKey{}).(*buffer.Pool); ok {
		return pool
	}
	return f.Scratch
}
