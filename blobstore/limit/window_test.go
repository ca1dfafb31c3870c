package limit

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/internal/budget"
	"loggia/internal/inflight"
)

// service simulates a remote store. It serves some requests concurrently, queues others, and throttles beyond a limit.
type service struct {
	blobstore.Store
	distance, work time.Duration
	servers        chan struct{}
	refuse         int64 // requests; 0: never

	inside, most atomic.Int64
}

func newService(distance, work time.Duration, servers int, refuse int64) *service {
	return &service{Store: memory.New(time.Now, 0), distance: distance, work: work, servers: make(chan struct{}, servers), refuse: refuse}
}

func (s *service) Put(ctx context.Context, key string, data []byte) error {
	time.Sleep(s.distance)
	n := s.inside.Add(1)
	defer s.inside.Add(-1)
	if s.refuse > 0 && n > s.refuse {
		return fmt.Errorf("put %s: %w", key, blobstore.ErrThrottled)
	}
	s.most.Store(max(s.most.Load(), n))
	s.servers <- struct{}{}
	time.Sleep(s.work)
	<-s.servers
	return nil
}

// load runs Put in several goroutines for d, and returns the number of successes.
func load(t *testing.T, l *Limiter, s blobstore.Store, workers int, d time.Duration) (done int64) {
	t.Helper()
	st := NewStore(s, l)
	var ok atomic.Int64
	var wg sync.WaitGroup
	end := time.Now().Add(d)
	for range workers {
		wg.Go(func() {
			for time.Now().Before(end) {
				if st.Put(t.Context(), "k", make([]byte, 1000)) == nil {
					ok.Add(1)
				}
			}
		})
	}
	wg.Wait()
	return ok.Load()
}

// Transfers ask the link for their window. It widens for a store that serves more at once, and only for such a store.
func TestLinkFollowsTheStore(t *testing.T) {
	for servers, wide := range map[int]bool{2: false, 64: true} {
		synctest.Test(t, func(t *testing.T) {
			store := NewStore(newService(0, 50*time.Millisecond, servers, 0), New(Options{}))
			_, link := Paths(store)
			window := inflight.NewWindow(link, usualWrites, nil)
			data := make([]byte, 1<<20)
			var puts sync.WaitGroup
			for began := time.Now(); time.Since(began) < 8*time.Second && window.Acquire(t.Context()) == nil; {
				puts.Go(func() {
					defer window.Release()
					if err := store.Put(t.Context(), "k", data); err != nil {
						t.Error(err)
					}
				})
			}
			puts.Wait()
			if n := window.Size(); n > usualWrites != wide {
				t.Errorf("window of %d requests for a store that serves %d at once", n, servers)
			}
		})
	}
}

// timingOut is a store whose writes fail after a long wait.
type timingOut struct{ blobstore.Store }

func (timingOut) Put(context.Context, string, []byte) error {
	time.Sleep(time.Minute)
	return blobstore.ErrUnavailable
}

func TestTimeoutsHalveTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{})
		load(t, l, timingOut{}, 16, time.Second)
		if _, n := l.Windows(); n != 8 {
			t.Errorf("window of %d requests after 16 have timed out together, want 8", n)
		}
	})
}

func TestWindowLeavesDescriptors(t *testing.T) {
	l := New(Options{Budget: budget.New(budget.Limits{Cores: 64, Descriptors: 128})})
	if reads, writes := l.Windows(); reads != 16 || writes != 16 {
		t.Errorf("windows of %d and %d requests with 128 descriptors, want 16", reads, writes)
	}
}

func TestThrottlingHalvesTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{})
		s := newService(50*time.Millisecond, 50*time.Millisecond, 64, 5)
		tries := &counting{Store: s}
		done := load(t, l, tries, 40, 2*time.Minute)
		if _, n := l.Windows(); n > 10 {
			t.Errorf("window of %d requests to a store that refuses the sixth", n)
		}
		// The window keeps probing upwards, so some requests are throttled.
		if refused := tries.n.Load() - done; refused > done/5 {
			t.Errorf("%d of %d puts were refused", refused, tries.n.Load())
		}
	})
}

// counting counts puts.
type counting struct {
	blobstore.Store
	n atomic.Int64
}

func (c *counting) Put(ctx context.Context, key string, data []byte) error {
	c.n.Add(1)
	return c.Store.Put(ctx, key, data)
}

func TestCanceledWaitLeaksNoSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New(Options{Requests: 1}).reads
		held, err := w.acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		for range 3 {
			wg.Go(func() {
				if _, err := w.acquire(ctx); err == nil {
					t.Error("acquired a second slot in a window of 1")
				}
			})
		}
		synctest.Wait()
		cancel()
		wg.Wait()
		held.release()
		held.release() // idempotent
		again, err := w.acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		again.release()
		if n, _ := w.state(); n != 0 {
			t.Errorf("%d in flight, want none", n)
		}
	})
}

func TestWindowObeysTheOption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, s := New(Options{Requests: 40}), newService(200*time.Millisecond, time.Millisecond, 64, 0)
		if done := load(t, l, s, 80, time.Millisecond); done != 80 || s.most.Load() != 40 {
			t.Errorf("%d puts with %d at once, want the limit of 40", done, s.most.Load())
		}
	})
}
