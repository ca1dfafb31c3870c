package admission

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestStormOfPollsIsPacedAndDelaysNobodyElse(t *testing.T) {
	for short, interval := range map[bool]time.Duration{false: batchInterval, true: 2 * batchInterval} {
		synctest.Test(t, func(t *testing.T) {
			in, began := NewIntake(1), time.Now()
			in.SetMemoryShort(short)
			var storm sync.WaitGroup
			for range handshakesPerCore + maxBacklog {
				storm.Go(func() {
					if err := in.AdmitHandshake(t.Context(), true); err != nil {
						t.Error(err)
					}
				})
				synctest.Wait()
			}
			if err := in.AdmitHandshake(t.Context(), true); !errors.Is(err, ErrBusy) || in.Overflows() != 1 {
				t.Errorf("a full queue: %v, %d overflows", err, in.Overflows())
			}
			if err := errors.Join(in.AdmitHandshake(t.Context(), false), in.AdmitRequest(t.Context(), true)); err != nil || time.Since(began) > 0 {
				t.Errorf("other work: %v after %v", err, time.Since(began))
			}
			storm.Wait()
			if took, want := time.Since(began), maxBacklog/handshakesPerCore*interval; took != want || in.Backlog() != 0 {
				t.Errorf("the queue took %v, want %v; %d are left", took, want, in.Backlog())
			}
		})
	}
}

func TestReturnsQueueWithoutRefusals(t *testing.T) {
	for returns, want := range map[int]time.Duration{2000: 999 * batchInterval, 10_000: maxReturnWait} {
		synctest.Test(t, func(t *testing.T) {
			in, began := NewIntake(1), time.Now()
			var all sync.WaitGroup
			for range returns {
				all.Go(func() { in.AdmitReturn(t.Context()) })
			}
			synctest.Wait()
			if in.Backlog() != int64(returns-returnsPerCore) || in.Overflows() > 0 {
				t.Errorf("%d returns: backlog %d, %d overflows", returns, in.Backlog(), in.Overflows())
			}
			if all.Wait(); time.Since(began) != want {
				t.Errorf("%d returns took %v", returns, time.Since(began))
			}
		})
	}
}

func TestBatchNeverSharesACallThatHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Batcher[time.Time]
		var callers sync.WaitGroup
		var calls atomic.Int64
		for range 100 {
			arrived := <-time.After(time.Millisecond)
			callers.Go(func() {
				began := b.Do(20*time.Millisecond, func() time.Time { calls.Add(1); return (<-time.After(time.Second)).Add(-time.Second) })
				if began.Before(arrived) {
					t.Errorf("the call began %v before its caller", arrived.Sub(began))
				}
			})
		}
		if callers.Wait(); calls.Load() != 6 {
			t.Errorf("%d calls, want 6", calls.Load())
		}
	})
}

func TestQueueOfOtherHandshakesIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := NewIntake(1)
		for range handshakesPerCore + 2*maxBacklog {
			go in.AdmitHandshake(t.Context(), false)
			synctest.Wait()
		}
		if err := in.AdmitHandshake(t.Context(), false); !errors.Is(err, ErrBusy) || in.Backlog() != 2*maxBacklog {
			t.Errorf("%v with %d waiting", err, in.Backlog())
		}
	})
}
