package budget

import (
	"context"
	"runtime/metrics"
	"time"
)

const (
	// usualOvershoot is how far the heap may pass its goal before a collection counts as overdue, in bytes.
	usualOvershoot = 4 << 20

	heapPollInterval = 5 * time.Millisecond
	maxHeapWait      = 500 * time.Millisecond
)

// heapState is the Go runtime's account of its memory, in bytes.
type heapState struct {
	used, limit   uint64 // all of its memory
	objects, goal uint64 // the heap, with its garbage
}

// overdue reports whether garbage keeps the process above its limit. Live data does not count, because it raises the goal.
func (h heapState) overdue() bool { return h.used > h.limit && h.objects > h.goal+usualOvershoot }

func readHeap() heapState {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/gc/gomemlimit:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/goal:bytes"}}
	metrics.Read(samples)
	value := func(i int) uint64 { return samples[i].Value.Uint64() }
	return heapState{used: value(0) - value(1) - value(2), limit: value(3), objects: value(4), goal: value(5)}
}

// AwaitHeap waits while garbage keeps the process above its memory limit, for at most maxHeapWait. Call it before
// allocating image data outside a pool. On a busy machine, the collector's threads wait for a core, and the runtime lets
// such allocations continue meanwhile.
func AwaitHeap(ctx context.Context) { awaitHeap(ctx, readHeap) }

func awaitHeap(ctx context.Context, read func() heapState) {
	for began := time.Now(); read().overdue() && ctx.Err() == nil && time.Since(began) < maxHeapWait; {
		time.Sleep(heapPollInterval)
	}
}
