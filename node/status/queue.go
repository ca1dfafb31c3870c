package status

import (
	"slices"
	"sync"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

// queues computes the queue positions of waiting replicas. It keeps each region's sorted queue for the views in recent use,
// so that listing n waiting replicas does not scan the region n times.
type queues struct {
	mu     sync.Mutex
	sorted map[queueKey]*queue
}

type queueKey struct {
	state  state.Meta
	region gallery.RegionName
}

// queue has the pending replicas of a region in the order in which they start.
type queue struct {
	entries []queued
	ranks   map[gallery.ReplicaKey]int
}

// maxQueues bounds the cache, unless the cluster has too many regions for that.
const maxQueues = 32

type queued struct {
	rank   int
	wanted time.Time // before any real time once claimed: running transfers come first
}

func compareQueued(a, b queued) int {
	if a.rank != b.rank {
		return b.rank - a.rank
	}
	return a.wanted.Compare(b.wanted)
}

// ahead counts the replicas of a region that come before a waiting one.
func (q *queues) ahead(v *state.View, waiting gallery.Replica) int {
	sorted := q.of(v, waiting.Key.Region)
	position, _ := slices.BinarySearchFunc(sorted.entries, queued{sorted.ranks[waiting.Key], waiting.Wanted}, compareQueued)
	return position
}

func (q *queues) of(v *state.View, region gallery.RegionName) *queue {
	q.mu.Lock()
	defer q.mu.Unlock()
	key := queueKey{*v.Meta(), region}
	if sorted, ok := q.sorted[key]; ok {
		return sorted
	}
	sorted := &queue{ranks: map[gallery.ReplicaKey]int{}}
	backlog := NewBacklog(v, region)
	for _, r := range v.ReplicasOfRegion(region) {
		switch {
		case r.Whole() || r.Paused != nil:
		case r.Claim != nil: // only a higher priority preempts it
			sorted.entries = append(sorted.entries, queued{rank(r.Priority, true), time.Time{}.Add(-1)})
		default:
			sorted.ranks[r.Key] = backlog.Rank(r)
			sorted.entries = append(sorted.entries, queued{sorted.ranks[r.Key], r.Wanted})
		}
	}
	slices.SortFunc(sorted.entries, compareQueued)
	if q.sorted == nil || len(q.sorted) >= max(maxQueues, 2*len(v.Regions())) {
		q.sorted = map[queueKey]*queue{}
	}
	q.sorted[key] = sorted
	return sorted
}
