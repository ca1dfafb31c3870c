package main

import (
	"context"
	"log/slog"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// roomEvery is how often the node looks how much it holds.
const roomEvery = time.Minute

// keepRoom has the soft memory limit count as more while what is held comes near it: there the collector would take half of the processors for next to nothing. The
// state of a cluster takes some 10 KiB for each version.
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

// limitFor is the least limit with which n live bytes are collected at a fair price. The buffers of transfers, which are of them, stay below.
func limitFor(n int64) int64 { return n + n/4 }
