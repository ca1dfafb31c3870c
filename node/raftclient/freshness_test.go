package raftclient

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/gallery"
	"loggia/internal/backoff"
)

// remoteSite is a follower whose leader is one round trip away and whose entries arrive late.
type remoteSite struct {
	*group
	roundTrip, lag time.Duration
	partitioned    atomic.Bool
	requests       atomic.Int64
}

func (s *remoteSite) WaitApplied(ctx context.Context, _ uint64) error {
	return backoff.Sleep(ctx, s.lag)
}

type remoteLeader struct{ *remoteSite }

func (l remoteLeader) ReadIndex(ctx context.Context, _ gallery.NodeID) (uint64, error) {
	l.requests.Add(1)
	if l.partitioned.Load() {
		return 0, backoff.Sleep(ctx, time.Hour)
	}
	return 1, backoff.Sleep(ctx, l.roundTrip)
}

func (s *remoteSite) start(t *testing.T, maxStale time.Duration) (r *Reads, stop func()) {
	s.group = &group{leader: "other"}
	r = NewReads("me", s, remoteLeader{s}, time.Time{})
	ctx, stop := context.WithCancel(t.Context())
	go func() { _ = r.KeepFresh(ctx, func() time.Duration { return maxStale }) }()
	return r, stop
}

func TestAgeCountsFromTheLastLeaderContact(t *testing.T) {
	for _, roundTrip := range []time.Duration{time.Millisecond, 600 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			site := &remoteSite{roundTrip: roundTrip}
			r, stop := site.start(t, 20*time.Second)
			defer stop()
			time.Sleep(time.Hour)
			if _, stale, err := r.Barrier(t.Context(), ""); stale || err != nil {
				t.Errorf("%s: a connected site's read: stale %v, error %v", roundTrip, stale, err)
			}
			time.Sleep(time.Hour)
			site.partitioned.Store(true)
			time.Sleep(10 * time.Second)
			if age, stale, _ := r.Barrier(t.Context(), ""); !stale || age < 10*time.Second || age > 15*time.Second {
				t.Errorf("%s: 10 s into a partition: age %s, stale %v", roundTrip, age, stale)
			}
			if r.Confirm(t.Context()) {
				t.Errorf("%s: a partitioned site confirmed its state", roundTrip)
			}
			site.partitioned.Store(false)
			time.Sleep(strongReadTimeout + 3*time.Second)
			if age := r.Age(); age > 3*time.Second {
				t.Errorf("%s: after the partition: age %s", roundTrip, age)
			}
		})
	}
}

func TestContactDoesNotHideABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stop := (&remoteSite{lag: time.Minute}).start(t, 10*time.Second)
		defer stop()
		time.Sleep(time.Hour)
		if age := r.Age(); age < time.Minute || age > 2*time.Minute+time.Second {
			t.Errorf("entries are a minute late, and the age is %s", age)
		}
	})
}

func TestRefreshIsRareWithoutALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		site := &remoteSite{}
		r, stop := site.start(t, 0)
		defer stop()
		time.Sleep(time.Hour)
		if n := site.requests.Load(); n > int64(time.Hour/maxRefreshInterval) || r.Age() > maxRefreshInterval {
			t.Errorf("%d requests in an hour, and an age of %s", n, r.Age())
		}
	})
}
