package buffer

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestReserveServesOnlyAfterALongWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const large, small = 64 << 10, 8 << 10
		p := New(large)
		p.SetReserve(small)
		get := func(want int) *Buffer {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			b, err := p.GetOrReserve(ctx, large, small)
			if err != nil && want != 0 || err == nil && len(b.Bytes()) != want {
				t.Fatalf("got %+v, %v; want %d bytes", b, err, want)
			}
			return b
		}

		time.AfterFunc(reserveDelay/2, get(large).Release)
		slow := get(large)
		reserved := get(small)
		get(0) // both are exhausted

		time.AfterFunc(10*time.Second, slow.Release)
		get(large).Release()
		reserved.Release()
		if p.Lent()+p.reserve.Lent() != 0 {
			t.Errorf("%d and %d bytes are still lent", p.Lent(), p.reserve.Lent())
		}
	})
}

func TestReserveOfAContextServesOnlyItsPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, other, reserve := New(minClass), New(minClass), New(minClass)
		defer p.Try(minClass).Release()
		defer other.Try(minClass).Release()
		ctx, cancel := context.WithTimeout(p.WithReserve(t.Context(), reserve), time.Minute)
		defer cancel()

		b, err := p.Get(ctx, minClass)
		if err != nil || reserve.Lent() != minClass {
			t.Fatalf("got %v, and %d bytes of the reserve", err, reserve.Lent())
		}
		b.Release()
		if _, err := other.Get(ctx, minClass); err == nil {
			t.Error("another pool has used the reserve")
		}
	})
}
