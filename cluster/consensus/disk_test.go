package consensus

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// taking returns a write that takes some time.
func taking(d time.Duration) func() error { return func() error { pause(d); return nil } }

func TestDiskIsSlowOnlyWhileItsSyncsKeepTakingSeconds(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		syncs []time.Duration
		want  time.Duration
	}{
		"one long pause":          {[]time.Duration{ms, 15000 * ms}, 0},
		"a short burst":           {[]time.Duration{1500 * ms, 1500 * ms, 1500 * ms}, 0},
		"now and then":            {[]time.Duration{5000 * ms, ms, 5000 * ms, 5000 * ms, ms, 5000 * ms}, 0},
		"all of them":             {[]time.Duration{4000 * ms, 4000 * ms, 3000 * ms}, 3000 * ms},
		"one is fast by accident": {[]time.Duration{4000 * ms, 4000 * ms, 3000 * ms, ms}, 3000 * ms},
		"it has recovered":        {[]time.Duration{4000 * ms, 4000 * ms, 3000 * ms, ms, ms, ms}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var m diskMeter
			for _, d := range c.syncs {
				var writes sync.WaitGroup
				for range syncStreak { // concurrent writes wait for the same sync
					writes.Go(func() { _ = m.measure(taking(d)) })
					if d < slowSync {
						break
					}
				}
				writes.Wait()
			}
			if got := m.read(); got != (Disk{Slow: c.want}) {
				t.Errorf("%s: got %+v, want %v", name, got, c.want)
			}
		})
	}
}

func TestIdleNodeNoticesThatItsDiskHasRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newLabIn(t, t.TempDir(), 1, 1).all[0]
		for range syncStreak {
			_ = n.stores.write("test", taking(4*time.Second))
		}
		if n.Disk().Slow == 0 {
			t.Fatal("the disk is not slow")
		}
		pause((syncStreak + 1) * diskTestInterval)
		if _, err := os.Stat(filepath.Join(n.dir, diskTestFile)); n.Disk() != (Disk{}) || err == nil {
			t.Errorf("got %+v, and %v for the test file", n.Disk(), err)
		}
	})
}

func TestOnlyALeaderWithASuccessorStopsWhenItsDiskPauses(t *testing.T) {
	for name, c := range map[string]struct {
		voters, paused int
		cutOff, stops  bool // cutOff: the last voter, for the first minute
	}{
		"a sole voter":                   {voters: 1},
		"the leader of two":              {voters: 2},
		"a follower":                     {voters: 3, paused: 1},
		"the leader of three":            {voters: 3, stops: true},
		"the leader, once all are there": {voters: 3, cutOff: true, stops: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, 1, c.voters)
				n, end := l.all[c.paused], &fatals{}
				disk := &checked{fatal: end.add, hang: writeTimeout, mustNotWait: n.stores.mustNotWait}
				if c.cutOff {
					l.net.Isolate("c")
					pause(2 * appendTimeout)
				}
				var write sync.WaitGroup
				write.Go(func() { _ = disk.write("test", taking(2*time.Minute)) })
				if c.cutOff {
					pause(time.Minute)
					end.none(t)
					l.net.HealAll()
				}
				write.Wait()
				if c.stops {
					end.expect(t, ErrHung)
				} else {
					end.none(t)
				}
			})
		})
	}
}
