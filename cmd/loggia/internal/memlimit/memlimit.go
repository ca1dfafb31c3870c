// Package memlimit manages the Go runtime's soft memory limit. Without one, the heap grows to twice its live size.
package memlimit

import (
	"context"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"loggia/internal/budget"
)

const (
	// clientLimit is the usual limit of a command.
	clientLimit = 160 << 20
	// clientCeiling is the highest limit that keeps a command within 256 MiB, including the program's code. A command
	// accepts more frequent collections to stay there, until it needs more than maxAtCeiling.
	clientCeiling = 208 << 20
	maxAtCeiling  = 240 << 20
	// clientInterval is how often a command measures its live heap.
	clientInterval = time.Second
)

// Needed returns the lowest limit at which garbage collection stays cheap. Below it, the collector would use half of
// the CPUs and free almost nothing. Goroutine stacks count against the limit too. Every collection scans them, so they
// get as much headroom again.
func Needed() int64 {
	held := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(held)
	live := int64(held[0].Value.Uint64())
	stacks := int64(held[1].Value.Uint64())
	return live + live/4 + 2*stacks
}

// ServerNeeds is like Needed, for a process with many connections. It counts all memory that a garbage collection
// cannot free, including the runtime's own. The headroom grows with the memory that a collection must scan, which does
// not include byte buffers.
func ServerNeeds() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	outsideHeap := value(0) - value(1) - value(2) - value(3) - value(4)
	live := value(5)
	scanned := value(6)
	return outsideHeap + live + live/6 + min(scanned, live)
}

// LimitClient sets the limit for client commands, unless GOMEMLIMIT has set one. It raises the limit while a command
// needs more, such as for the window of a compressed image. It stops when ctx ends or a server sets its own limit.
func LimitClient(ctx context.Context) {
	limitClient(ctx, WithinCgroup(clientLimit, budget.OfCgroup(os.DirFS("/"))), debug.SetMemoryLimit, Needed)
}

// limitClient implements LimitClient. set must behave like debug.SetMemoryLimit: given a negative argument, it returns
// the current limit and changes nothing.
func limitClient(ctx context.Context, usual int64, set func(int64) int64, needed func() int64) {
	if set(-1) != math.MaxInt64 {
		return
	}
	limit := usual
	set(limit)
	go func() {
		for tick := time.Tick(clientInterval); ; {
			select {
			case <-tick:
			case <-ctx.Done():
				return
			}
			if set(-1) != limit {
				return
			}
			want := max(usual, needed())
			if want <= maxAtCeiling {
				want = min(want, clientCeiling)
			}
			if want != limit {
				limit = want
				set(limit)
			}
		}
	}()
}
