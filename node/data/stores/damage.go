package stores

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/steady"
	"loggia/node/controller/schedule"
	"loggia/node/raftclient"
	"loggia/transfer/chunk"
)

// damageRepeatInterval limits how often reads report damage that the last scrub could not repair.
const damageRepeatInterval = time.Minute

// DamageQueue passes corruption that reads find to the cluster, which queues a repair. Reads never wait for it.
// It is safe for concurrent use.
type DamageQueue struct {
	state   raftclient.State
	reports raftclient.Reporter
	clock   steady.Source
	log     *slog.Logger
	wake    schedule.Trigger

	mu      sync.Mutex
	pending map[gallery.ReplicaKey]*command.ReplicaDamaged // values are immutable
}

// NewDamageQueue returns an empty queue; Run sends its reports.
func NewDamageQueue(state raftclient.State, reports raftclient.Reporter, clock steady.Source, log *slog.Logger) *DamageQueue {
	return &DamageQueue{state: state, reports: reports, clock: clock, log: log, wake: schedule.NewTrigger(),
		pending: map[gallery.ReplicaKey]*command.ReplicaDamaged{}}
}

// Add reports chunks of a replica that could not be read through view, which is nil if the index is unreadable.
// A nil queue discards the report.
func (q *DamageQueue) Add(r *gallery.Replica, view *Lease, chunks []chunk.ID) {
	if q == nil || view != nil && len(chunks) == 0 {
		return
	}
	var packs []digest.Digest
	for i := 0; view != nil && i < len(chunks); i++ {
		if loc, ok, err := view.Lookup(chunks[i]); ok && err == nil {
			packs = append(packs, loc.In().ID)
		}
	}
	if !r.Whole() && len(packs) == 0 {
		return // a replica under repair is known to lack chunks
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if earlier := q.pending[r.Key]; earlier != nil {
		packs = append(packs, earlier.Packs...)
	}
	slices.SortFunc(packs, digest.Digest.Compare)
	packs = slices.Compact(packs)
	packs = slices.Clone(packs[:min(len(packs), gallery.MaxDamaged)])
	q.pending[r.Key] = &command.ReplicaDamaged{Replica: r.Key, Store: r.Store, Packs: packs}
	q.wake.Poke()
}

// Run sends reports until ctx ends. They stay queued while there is no leader or the cluster version is too old.
func (q *DamageQueue) Run(ctx context.Context) error {
	var retry <-chan time.Time
	for {
		select {
		case <-q.wake:
		case <-retry:
		case <-ctx.Done():
			return nil
		}
		if err := q.flush(ctx); err != nil {
			q.log.Debug("could not queue a repair; retrying", "error", err)
			retry = time.After(5 * time.Second)
		}
	}
}

func (q *DamageQueue) flush(ctx context.Context) error {
	q.mu.Lock()
	batch := maps.Clone(q.pending)
	q.mu.Unlock()
	for key, report := range batch {
		if !q.known(report) {
			if _, err := q.reports.Report(ctx, report); err != nil && !errors.Is(err, gallery.ErrNotFound) {
				return err
			}
			q.log.Warn("a read found corrupt or missing data; repair queued", "replica", key, "packs", len(report.Packs))
		}
		q.mu.Lock()
		if q.pending[key] == report {
			delete(q.pending, key)
		}
		q.mu.Unlock()
	}
	return nil
}

// known reports whether the cluster state already has everything that the report says.
func (q *DamageQueue) known(report *command.ReplicaDamaged) bool {
	v := q.state.View()
	r := v.Replica(report.Replica)
	if r == nil {
		return true
	}
	repo := v.Repository(r.Repository())
	if repo.Repair == nil || r.Whole() && r.Reason != gallery.ReasonDamaged {
		return false
	}
	listed := repo.Repair.Packs
	if !repo.Repair.Queued {
		if q.clock.Now().Sub(repo.Checked.Ended) > damageRepeatInterval {
			return false
		}
		listed = repo.Checked.Damaged
	}
	return len(listed) == gallery.MaxDamaged ||
		!slices.ContainsFunc(report.Packs, func(id digest.Digest) bool { return !slices.Contains(listed, id) })
}
