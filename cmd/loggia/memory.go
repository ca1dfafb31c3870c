package main

import (
	"context"
	"log/slog"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// roomEvery is how often the server measures its live heap.
const roomEvery = time.Minute

// keepRoom raises the soft memory limit while the live heap is close to it. Otherwise Go's garbage collector would use
// half of the CPUs and free almost nothing. The cluster state takes about 10 KiB per version.
func keepRoom(ctx context.Context, limit int64, log *slog.Logger) {
	t := time.NewTicker(roomEvery)
	defer t.Stop()
	held := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for more := false; ; {
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
		metrics.Read(held)
		want := limitFor(int64(held[0].Value.Uint64()))
		debug.SetMemoryLimit(max(limit, want))
		if is := want > limit; is != more {
			more = is
			log.Warn("effective memory limit changed to fit the cluster state; see memory.limit", "enough", !more, "MiB", max(limit, want)>>20)
		}
	}
}

// limitFor returns the lowest memory limit at which garbage collection of n live bytes stays cheap. Transfer buffers
// count as live bytes, but alone they do not raise the limit.
func limitFor(n int64) int64 { return n + n/4 }
