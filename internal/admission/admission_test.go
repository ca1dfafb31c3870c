package admission

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/testing/harness/seeded"
)

// by returns a request of "tenant" or "tenant/user".
func by(owner string, weight int64) Request {
	tenant, user, _ := strings.Cut(owner, "/")
	return Request{Owner: Owner{tenant, user}, Weight: weight}
}

func hold(t *testing.T, l *Limiter, r Request) *Slot {
	t.Helper()
	s, err := l.TryAcquire(r)
	if err != nil {
		t.Fatalf("%+v: %v", r, err)
	}
	return s
}

func fill(l *Limiter, owner string) (slots []*Slot) {
	for {
		s, err := l.TryAcquire(by(owner, 1))
		if err != nil {
			return slots
		}
		slots = append(slots, s)
	}
}

func TestOrderOfAdmission(t *testing.T) {
	for name, c := range map[string]struct{ held, queued, want []string }{
		"tenant that holds least": {[]string{"a/1"}, []string{"a/2", "b"}, []string{"b", "a/2"}},
		"user that holds least":   {[]string{"a/1"}, []string{"a/1", "a/2"}, []string{"a/2", "a/1"}},
		"round-robin":             {nil, []string{"a", "a", "a", "b", "b"}, []string{"a", "b", "a", "b", "a"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := New(Options{Capacity: int64(len(c.held)) + 1})
				for _, owner := range c.held {
					hold(t, l, by(owner, 1))
				}
				last := hold(t, l, by("other", 1))
				var got []string
				var wg sync.WaitGroup
				for _, owner := range c.queued {
					wg.Go(func() {
						s, _ := l.Acquire(t.Context(), by(owner, 1))
						got = append(got, owner)
						s.Release()
					})
					synctest.Wait()
				}
				last.Release()
				if wg.Wait(); !slices.Equal(got, c.want) {
					t.Errorf("admitted %v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestHeadroomConvergesOnEqualShares(t *testing.T) {
	l := New(Options{Capacity: 24, Headroom: true})
	held := map[string][]*Slot{"a": fill(l, "a")}
	if len(held["a"]) != 22 {
		t.Fatalf("a tenant alone holds %d of 24 slots, want 22", len(held["a"]))
	}
	for range 50 {
		for _, ended := range []string{"a", "b", "c"} {
			if slots := held[ended]; len(slots) > 0 {
				slots[0].Release()
				held[ended] = slots[1:]
			}
			for _, tenant := range []string{"a", "b", "c"} {
				held[tenant] = append(held[tenant], fill(l, tenant)...)
			}
		}
	}
	for tenant, slots := range held {
		if len(slots) < 7 || len(slots) > 8 {
			t.Errorf("%s holds %d of 24 slots", tenant, len(slots))
		}
	}
}

func TestWeights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{Capacity: 100})
		if _, err := l.Acquire(t.Context(), by("a", 101)); !errors.Is(err, ErrTooLarge) {
			t.Errorf("more than the capacity: %v", err)
		}
		small := hold(t, l, by("a", 30))
		if small.Resize(101) || !small.Resize(60) {
			t.Error("a slot must grow up to the free capacity and no further")
		}
		go l.Acquire(t.Context(), by("b", 80))
		synctest.Wait()
		if _, err := l.TryAcquire(by("a", 1)); !errors.Is(err, ErrBusy) {
			t.Errorf("a small request overtook a large one: %v", err)
		}
		if small.Resize(20); l.Held() != 100 {
			t.Errorf("%d held after shrinking, want 100", l.Held())
		}
	})
}

func TestQueueLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{Capacity: 1, MaxWait: time.Minute, MaxQueued: 1})
		hold(t, l, by("a", 1))
		go l.Acquire(t.Context(), by("a", 1))
		synctest.Wait()
		for _, c := range []struct {
			owner string
			wait  time.Duration
		}{{"a", 0}, {"b", time.Minute}} {
			began := time.Now()
			if _, err := l.Acquire(t.Context(), by(c.owner, 1)); !errors.Is(err, ErrBusy) || time.Since(began) != c.wait {
				t.Errorf("%s: %v after %v", c.owner, err, time.Since(began))
			}
		}
	})
}

func TestEviction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{Capacity: 4, MaxWait: time.Minute, StallTimeout: 10 * time.Second})
		var evicted []string
		idle := func(owner string) *Client {
			var s *Slot
			r := by(owner, 1)
			r.Client = &Client{Evict: func() {
				evicted = append(evicted, owner)
				go s.Release()
			}}
			s = hold(t, l, r)
			r.Client.MarkIdle(time.Now())
			time.Sleep(time.Second)
			return r.Client
		}
		idle("small")
		idle("big/resumed").MarkActive()
		idle("big/first")
		idle("big/second")
		began := time.Now()
		if _, err := l.Acquire(t.Context(), by("big/new", 1)); err != nil || time.Since(began) != 8*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		if time.Sleep(time.Hour); !slices.Equal(evicted, []string{"big/first"}) {
			t.Errorf("evicted %v, want one holder: the longest idle of the larger tenant", evicted)
		}
	})
}

func TestCapacityIsNeverExceededOrLost(t *testing.T) {
	seed := seeded.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{Capacity: 50, Headroom: seed%2 == 0, MaxWait: time.Second, MaxQueued: 5})
		var used atomic.Int64
		var wg sync.WaitGroup
		for worker := range uint64(30) {
			wg.Go(func() {
				random := rand.New(rand.NewPCG(seed, worker))
				for range 50 {
					r := by([]string{"a/1", "a/2", "b", "c"}[random.IntN(4)], 1+random.Int64N(50))
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(random.IntN(20))*100*time.Millisecond)
					if s, err := l.Acquire(ctx, r); err == nil {
						if n := used.Add(r.Weight); n > 50 {
							t.Errorf("%d of 50 in use", n)
						}
						time.Sleep(100 * time.Millisecond)
						used.Add(-r.Weight)
						s.Release()
						s.Release()
					}
					cancel()
				}
			})
		}
		if wg.Wait(); l.Held() != 0 || len(l.accounts)+len(l.queue)+len(l.holders) != 0 {
			t.Errorf("%d still held by %v", l.Held(), l.accounts)
		}
	})
}
