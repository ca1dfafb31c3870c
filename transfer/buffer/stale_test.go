package buffer

import (
	"runtime"
	"testing"
	"weak"
)

func (p *Pool) idleBytes() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.idle
}

func TestOnlyStaleBuffersAreDropped(t *testing.T) {
	p := New(1 << 20)
	p.watching = true // the test stands in for the garbage collector
	stale, busy, lent := get(t, p, 64<<10), get(t, p, 64<<10), get(t, p, 8<<10)
	stale.Release()
	busy.Release()
	for _, want := range []int64{128 << 10, 64 << 10, 64 << 10} {
		p.mu.Lock()
		p.dropStale()
		p.mu.Unlock()
		if got := p.idleBytes(); got != want || p.Lent() != 8<<10 {
			t.Errorf("%d bytes idle and %d lent, want %d and %d", got, p.Lent(), want, 8<<10)
		}
		get(t, p, 64<<10).Release()
	}
	lent.Release()
}

func TestCollectionsEmptyAnUnusedPool(t *testing.T) {
	p := New(1 << 20)
	for range 2 { // an emptied pool starts watching again
		get(t, p, 64<<10).Release()
		for p.idleBytes() > 0 {
			runtime.GC()
		}
	}
	get(t, p, 64<<10).Release()
	unreachable := weak.Make(p)
	for unreachable.Value() != nil {
		runtime.GC()
	}
}
