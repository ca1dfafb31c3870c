package inflight_test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"loggia/internal/inflight"
)

var (
	nearPath  = path{rtt: ms, rate: 1250e6, tcpWindow: 4 << 20}
	cloud     = path{rtt: 40 * ms, rate: 1250e6, tcpWindow: 3.3e6}
	long      = path{rtt: 200 * ms, rate: 1250e6, tcpWindow: 4 << 20}
	satellite = path{rtt: 600 * ms, rate: 50e6, tcpWindow: 2 << 20}
	lossy     = path{rtt: 200 * ms, rate: 125e6, tcpWindow: 64 << 10} // loss keeps each congestion window small
	narrow    = path{rtt: 40 * ms, rate: 2.5e6, tcpWindow: 4 << 20}
	shared    = path{rtt: 40 * ms, rate: 125e6, tcpWindow: 4 << 20}
)

func limited(p path, requests int) path {
	p.limit = requests
	return p
}

// scenario is a row of TestWindowsFollowTheirEffect.
type scenario struct {
	before, path path // the link changes from before, if that is set
	cores        int
	foreign      float64
	batch        bool
	transfers    int   // that start 5 seconds apart; default 1
	memory       int64 // of the budget; default 640 MiB

	rate     float64 // the least MB/s of all transfers together
	requests float64 // the highest mean number in flight of a transfer
}

func TestWindowsFollowTheirEffect(t *testing.T) {
	for name, c := range map[string]scenario{
		"near, 2 cores":              {path: nearPath, cores: 2, rate: 180, requests: 5},
		"near, 16 cores":             {path: nearPath, cores: 16, rate: 1100, requests: 36},
		"near, 64 cores":             {path: nearPath, cores: 64, rate: 1100, requests: 36},
		"near, busy cores":           {path: nearPath, cores: 16, foreign: 1, rate: 90, requests: 5},
		"40 ms, 2 cores":             {path: cloud, cores: 2, rate: 180, requests: 10},
		"40 ms, 16 cores":            {path: cloud, cores: 16, rate: 1100, requests: 48},
		"40 ms, busy cores":          {path: cloud, cores: 64, foreign: 1, rate: 90, requests: 5},
		"200 ms, 2 cores":            {path: long, cores: 2, rate: 185, requests: 30},
		"200 ms, 64 cores":           {path: long, cores: 64, rate: 600, requests: 64},
		"200 ms, batch work":         {path: long, cores: 64, batch: true, rate: 600, requests: 64},
		"200 ms, busy cores":         {path: long, cores: 2, foreign: 1, rate: 90, requests: 20},
		"40 ms, batch work":          {path: cloud, cores: 16, batch: true, rate: 1100, requests: 48},
		"near, batch work":           {path: nearPath, cores: 16, batch: true, rate: 1100, requests: 36},
		"200 ms, little memory":      {path: long, cores: 64, memory: 32 << 20, rate: 135, requests: 14},
		"200 ms, a request limit":    {path: limited(long, 10), cores: 64, rate: 75, requests: 10},
		"near, a limit of 2":         {path: limited(nearPath, 2), cores: 16, rate: 120, requests: 3},
		"satellite":                  {path: satellite, cores: 2, rate: 42, requests: 32},
		"lossy":                      {path: lossy, cores: 2, rate: 2.5, requests: 13}, // twice what the floor carries
		"20 Mbit/s, 2 cores":         {path: narrow, cores: 2, rate: 2.4, requests: 6},
		"20 Mbit/s, 64 cores":        {path: narrow, cores: 64, rate: 2.4, requests: 6},
		"near, then 200 ms":          {before: nearPath, path: long, cores: 16, rate: 130, requests: 64}, // uploads cannot measure the new latency
		"200 ms, then 20 Mbit/s":     {before: long, path: narrow, cores: 2, rate: 2.4, requests: 8},
		"200 ms, then near":          {before: long, path: nearPath, cores: 2, rate: 180, requests: 5},
		"2 transfers on 1 Gbit/s":    {path: shared, cores: 64, transfers: 2, rate: 120, requests: 12},
		"8 transfers on 1 Gbit/s":    {path: shared, cores: 64, transfers: 8, rate: 120, requests: 7},
		"16 transfers in 64 MiB":     {path: long, cores: 64, transfers: 16, memory: 64 << 20, rate: 160, requests: 2},
		"4 transfers behind a limit": {path: limited(long, 20), cores: 16, transfers: 4, rate: 150, requests: 8},
	} {
		if testing.Short() && c.transfers == 0 { // the race detector needs only the cases that share a controller
			continue
		}
		for _, upload := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, upload %v", name, upload), func(t *testing.T) {
				m := &machine{path: cmp.Or(c.before, c.path), cores: c.cores, foreign: c.foreign, batch: c.batch, upload: upload}
				m.simulate(t, cmp.Or(c.memory, 640<<20), func(t *testing.T) { c.run(t, m) })
			})
		}
	}
}

func (c scenario) run(t *testing.T, m *machine) {
	memory := cmp.Or(c.memory, 640<<20)
	for range max(1, c.transfers) {
		m.join(t)
		m.run(5 * time.Second)
	}
	if c.before != (path{}) {
		m.path = c.path
		m.run(2 * time.Minute) // the requests of a wide window take long to end on a slow link
	}
	m.run(20 * time.Second)

	rates, requests := m.measure(2 * time.Minute)
	var sum, squares float64
	for _, rate := range rates {
		sum += rate
		squares += rate * rate
	}
	fairness := sum * sum / squares / float64(len(rates)) // Jain's index, which is 1 for equal rates
	t.Logf("%.1f MB/s with %.1f requests, fairness %.2f, %d MiB, %d of %d refused",
		sum/1e6, requests, fairness, m.peakMemory>>20, m.refused, m.served+m.refused)

	if sum < c.rate*1e6 || slices.Max(requests) > c.requests+0.01 {
		t.Errorf("want at least %v MB/s with at most %v requests", c.rate, c.requests)
	}
	if fairness < 0.85 {
		t.Error("want a fairness of at least 0.85")
	}
	if m.peakMemory > memory {
		t.Errorf("want at most %d MiB", memory>>20)
	}
	if m.refused > m.served/4 {
		t.Error("want at most 20% refused")
	}
}

// Most images take less than a minute, so a window must open within seconds.
func TestWindowOpensQuickly(t *testing.T) {
	for upload, want := range map[bool]float64{false: 130e6, true: 110e6} {
		m := &machine{path: long, cores: 2, upload: upload}
		m.simulate(t, 640<<20, func(t *testing.T) {
			m.join(t)
			rates, requests := m.measure(10 * time.Second)
			t.Logf("upload %v: %.0f MB/s with %.1f requests in the first 10 s at 200 ms", upload, rates[0]/1e6, requests[0])
			if rates[0] < want {
				t.Errorf("want at least %.0f MB/s", want/1e6)
			}
		})
	}
}

// A slow link gets fewer requests than the floor, so that each ends before a proxy's timeout. That is undone if each
// connection has its own limit.
func TestSlowLinkNarrowsBelowTheFloor(t *testing.T) {
	for name, c := range map[string]struct {
		path path
		want int
	}{
		"shared":         {path{rtt: ms, rate: 250e3, tcpWindow: 4 << 20}, 1},
		"per connection": {path{rtt: 200 * ms, rate: 125e6, tcpWindow: 12 << 10}, inflight.Usual},
	} {
		m := &machine{path: c.path, cores: 64, upload: true}
		m.simulate(t, 640<<20, func(t *testing.T) {
			m.join(t)
			m.run(6 * time.Minute)
			link := m.transfers[0].link
			if got := link.Requests(inflight.Usual); got != c.want {
				t.Errorf("%s: %d requests, want %d", name, got, c.want)
			}
			if got := link.RequestBytes(uploadBytes); got > uploadBytes*2/3 {
				t.Errorf("%s: requests of %d bytes, want smaller ones", name, got)
			}
		})
	}
}
