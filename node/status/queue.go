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
	sorted map[queueKey][]queued
}

type queueKey struct {
	state  state.Meta
	region gallery.RegionName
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
	position, _ := slices.BinarySearchFunc(q.of(v, waiting.Key.Region), queued{waiting.Priority.Rank(), waiting.Wanted}, compareQueued)
	return position
}

func (q *queues) of(v *state.View, region gallery.RegionName) []queued {
	q.mu.Lock()
	defer q.mu.Unlock()
	key := queueKey{*v.Meta(), region}
	queue, ok := q.sorted[key]
	if ok {
		return queue
	}
	for _, r := range v.ReplicasOfRegion(region) {
		switch {
		case r.Whole() || r.Paused != nil:
		case r.Claim != nil:
			queue = append(queue, queued{r.Priority.Rank(), time.Time{}.Add(-1)})
		default:
			queue = append(queue, queued{r.Priority.Rank(), r.Wanted})
		}
	}
	slices.SortFunc(queue, compareQueued)
	if q.sorted == nil || len(q.sorted) >= max(maxQueues, 2*len(v.Regions())) {
		q.sorted = map[queueKey][]queued{}
	}
	q.sorted[key] = queue
	return queue
}
