package admission

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/testing/harness/bubble"
)

func TestStormOfPollsIsPacedAndDelaysNobodyElse(t *testing.T) {
	for short, interval := range map[bool]time.Duration{false: batchInterval, true: 2 * batchInterval} {
		bubble.Test(t, func(t *testing.T) {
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
			if err := in.AdmitHandshake(t.Context(), true); !errors.Is(err, ErrBusy) || in.Overflows() != 1 || !in.Congested() {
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

func TestReturnsQueueWithoutRefusalsAndYieldToResumes(t *testing.T) {
	for _, test := range []struct {
		returns, resumes int
		least, most      time.Duration
	}{
		{2000, 0, 999 * batchInterval, 999 * batchInterval},
		{200, 200 * resumesPerCore, 250 * batchInterval, 299 * batchInterval}, // 99 intervals alone
		{10_000, 0, maxReturnWait, maxReturnWait},
	} {
		bubble.Test(t, func(t *testing.T) {
			in, began := NewIntake(1), time.Now()
			var all sync.WaitGroup
			for range test.resumes {
				all.Go(func() { in.AdmitResume(t.Context()) })
			}
			for range test.returns {
				all.Go(func() { in.AdmitReturn(t.Context()) })
			}
			synctest.Wait()
			if in.Backlog() != int64(test.returns-returnsPerCore) || in.Congested() || in.Overflows() > 0 {
				t.Errorf("%+v: backlog %d, %d overflows, congested: %t", test, in.Backlog(), in.Overflows(), in.Congested())
			}
			if all.Wait(); time.Since(began) < test.least || time.Since(began) > test.most {
				t.Errorf("%+v: took %v", test, time.Since(began))
			}
		})
	}
}

func TestBatchNeverSharesACallThatHasBegun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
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
	bubble.Test(t, func(t *testing.T) {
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
