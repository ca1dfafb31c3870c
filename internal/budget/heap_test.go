package budget

import (
	"context"
	"math"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"
)

func TestAllocationsWaitOnlyForAnOverdueCollection(t *testing.T) {
	const mib = 1 << 20
	overdue := heapState{used: 230 * mib, limit: 208 * mib, objects: 190 * mib, goal: 150 * mib}
	for _, c := range []struct {
		name        string
		heap        heapState
		canceled    bool
		lasts, want time.Duration
	}{
		{name: "the collection ends", heap: overdue, lasts: 100 * time.Millisecond, want: 100 * time.Millisecond},
		{name: "it never ends", heap: overdue, lasts: time.Hour, want: maxHeapWait},
		{name: "the client has left", heap: overdue, canceled: true, lasts: time.Hour},
		{name: "no limit", heap: heapState{used: 230 * mib, limit: math.MaxInt64, objects: 190 * mib, goal: 150 * mib}, lasts: time.Hour},
		{name: "live data", heap: heapState{used: 400 * mib, limit: 208 * mib, objects: 352 * mib, goal: 350 * mib}, lasts: time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if c.canceled {
				cancel()
			}
			began := time.Now()
			awaitHeap(ctx, func() heapState {
				if time.Since(began) >= c.lasts {
					return heapState{}
				}
				return c.heap
			})
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: waited %v, want %v", c.name, got, c.want)
			}
		})
	}
}

func TestHeapStateComesFromTheRuntime(t *testing.T) {
	if h := readHeap(); h.objects == 0 || h.used < h.objects || h.goal == 0 || h.limit != uint64(debug.SetMemoryLimit(-1)) {
		t.Errorf("got %+v", h)
	}
}
