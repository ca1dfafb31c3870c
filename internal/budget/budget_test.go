package budget

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func join(t *testing.T, b *Budget, memory int64) *Share {
	t.Helper()
	s, err := b.Join(t.Context(), memory)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTransfersConvergeOnEqualShares(t *testing.T) {
	const mib = 1 << 20
	b := New(Limits{Memory: 64 * mib, Cores: 64})
	first := join(t, b, mib)
	for first.Grow(mib) {
	}
	if first.Held() != 56*mib || first.Workers() != 64 {
		t.Fatalf("a sole transfer has %d MiB and %d workers", first.Held()/mib, first.Workers())
	}

	second := join(t, b, mib) // it does not wait
	for range 100 {           // the first one's requests end, and both start new ones
		if first.Held() > mib {
			first.Shrink(mib)
		}
		first.Grow(mib)
		second.Grow(mib)
	}
	if first.Held() != 28*mib || second.Held() != 28*mib || second.Workers() != 32 {
		t.Errorf("shares of %d and %d MiB, and %d workers", first.Held()/mib, second.Held()/mib, second.Workers())
	}
}

func TestTransferWaitsForItsLeastMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const memory = 32 << 20
		b := New(Limits{Memory: memory, Cores: 2})
		borrower := join(t, b, 0) // such as the reader whose data the next transfer uploads
		all := join(t, b, 2*memory)
		if all.Held() != memory {
			t.Fatalf("a share of %d bytes, want the whole budget", all.Held())
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := b.Join(ctx, 1<<20); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("joining a budget that is used up: %v", err)
		}

		var next *Share
		go func() { next, _ = b.Join(t.Context(), 1<<20) }()
		all.Close()
		all.Close()
		borrower.Close()
		synctest.Wait()
		if next == nil || next.Workers() != 2 {
			t.Error("the waiting transfer does not have the budget to itself")
		}
	})
}

func TestReserveWaitsOnlyForItsOwnTransfers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const memory = 64 << 20
		b := New(Limits{Memory: memory, Cores: 2})
		reserve := b.NewReserve()
		alone := join(t, reserve, 1<<20)
		if !alone.Grow(memory / 2) {
			t.Error("an urgent transfer cannot use a budget that is free")
		}
		alone.Close()

		join(t, b, memory)
		go b.Join(t.Context(), memory)
		synctest.Wait()
		if held := join(t, reserve, memory).Held(); held != memory/reserveShare {
			t.Errorf("%d bytes beyond the budget, want %d", held, memory/reserveShare)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := reserve.Join(ctx, 1<<20); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("joining a reserve that is used up: %v", err)
		}
	})
}
