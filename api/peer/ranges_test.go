package peer

import (
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/budget"
	"loggia/internal/inflight"
	"loggia/transfer/buffer"
)

func TestRangesOfALongResponseFollowTheWindow(t *testing.T) {
	const ranges = 40
	s := newSourceNodeOf(t, slices.Repeat([]int{2 * longResponse / ranges}, ranges+1)...)
	s.each = 1
	s.Budget = budget.New(budget.Limits{Cores: 64})
	s.directReads.begin(member)
	s.directReads.received(member, 1)

	// One round in which every request is useful widens the window.
	link := s.directReads.link(member, s.Budget, inflight.Usual)
	synctest.Test(t, func(*testing.T) {
		var open []*inflight.Request
		for range inflight.Usual {
			open = append(open, link.Begin())
		}
		for i := 0; link.Requests(inflight.Usual) == inflight.Usual; i++ {
			time.Sleep(10 * time.Millisecond)
			open[i%len(open)].Add(longResponse)
		}
		for _, r := range open {
			r.End()
		}
	})

	for _, c := range []struct {
		memory int64
		store  http.HandlerFunc
	}{{64 << 20, s.crowd(inflight.Usual+1, false)}, {usualRecord, nil}} {
		pool := buffer.New(c.memory)
		s.setStore(c.store)
		came, err := s.fetchInto(t.Context(), pool, nil)
		s.want(t, came, err, 1, []int{ranges + 1}, []bool{true})
		if pool.Lent() != 0 {
			t.Errorf("%d bytes were not returned to the pool", pool.Lent())
		}
	}
}
