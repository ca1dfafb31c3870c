package waitmeter

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOverlappingWaitsCountOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		want := func(current, total time.Duration, mostly bool) {
			t.Helper()
			if r := m.Read(); r.Current != current*time.Second || r.Total != total*time.Second || r.Mostly != mostly {
				t.Errorf("got %+v, want %d s now, %d s in total, mostly %v", r, current, total, mostly)
			}
		}
		want(0, 0, false)
		m.Begin()
		time.Sleep(time.Second)
		want(1, 1, false)
		time.Sleep(time.Second)
		m.Begin()
		time.Sleep(3 * time.Second)
		want(5, 5, true)
		m.End()
		time.Sleep(4 * time.Second)
		want(4, 9, true)
		m.End()
		time.Sleep(time.Second)
		want(0, 9, true)
		time.Sleep(window)
		want(0, 9, false)
	})
}
