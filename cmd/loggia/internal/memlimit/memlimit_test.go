package memlimit

import (
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fakeRuntime stands in for the Go runtime, whose limit applies to the whole test process.
type fakeRuntime struct{ limit, needed atomic.Int64 }

func start(t *testing.T, limit int64) *fakeRuntime {
	r := new(fakeRuntime)
	r.limit.Store(limit)
	limitClient(t.Context(), clientLimit, func(n int64) int64 {
		if n < 0 {
			return r.limit.Load()
		}
		return r.limit.Swap(n)
	}, r.needed.Load)
	return r
}

func (r *fakeRuntime) expect(t *testing.T, needed, want int64) {
	t.Helper()
	r.needed.Store(needed)
	time.Sleep(clientInterval)
	synctest.Wait()
	if got := r.limit.Load(); got != want {
		t.Errorf("with %d bytes needed, the limit is %d, want %d", needed, got, want)
	}
}

func TestClientLimitFollowsNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, math.MaxInt64)
		r.expect(t, 10<<20, clientLimit)
		r.expect(t, 180<<20, 180<<20)
		r.expect(t, maxAtCeiling, clientCeiling)
		r.expect(t, 300<<20, 300<<20)
		r.expect(t, 10<<20, clientLimit)
	})
}

func TestOtherLimitsAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start(t, 1<<30).expect(t, 2<<30, 1<<30) // GOMEMLIMIT
		server := start(t, math.MaxInt64)
		server.limit.Store(208 << 20)
		server.expect(t, 10<<20, 208<<20)
		server.expect(t, 300<<20, 208<<20)
	})
}
