package replicate

import (
	"testing"
	"time"

	"loggia/internal/inflight"
)

// Requests are long if that saves store reads, and short if peers are waiting or the end is near.
func TestRequestSize(t *testing.T) {
	const fast = 200 << 20 // bytes per second; exceeds every size limit within batchTime
	many, few := int64(1)<<30, int64(12)<<20
	for name, tc := range map[string]struct {
		rate  float64
		rtt   time.Duration
		peers int
		left  int64
		want  int64
	}{
		"near":                 {fast, 10 * time.Millisecond, 0, many, longBatch},
		"near and slow":        {20 << 20, 10 * time.Millisecond, 0, many, 10 << 20},
		"near, towards an end": {fast, 10 * time.Millisecond, 0, few, few / (inflight.SourceFloor + 1)},
		"far":                  {fast, 100 * time.Millisecond, 0, many, maxBatch},
		"just distant":         {fast, 20 * time.Millisecond, 0, many, maxBatch},
		"far, towards an end":  {fast, 100 * time.Millisecond, 0, few, few / parts},
		"others wait":          {fast, 10 * time.Millisecond, 1, many, maxBatch},
		"not known":            {0, 0, 0, many, minBatch},
	} {
		d := &dispatcher{r: &run{sourceSet: &sourceSet{}}, open: []*piece{{stored: tc.left}}, peers: make([]*peer, tc.peers)}
		s := &sourceState{speed: withRTT(tc.rtt, &speed{rate: tc.rate})}
		if got, chunks := d.requestSize(s); got != tc.want || chunks != maxChunks {
			t.Errorf("%s: %d bytes, %d chunks; want %d, %d", name, got, chunks, tc.want, maxChunks)
		}
		// A Wide source gets larger requests if it is nearby and there are no peers.
		s.Source = &wide{n: 4}
		got, chunks := d.requestSize(s)
		if long := tc.peers == 0 && !s.speed.link.Distant(); long != (got > tc.want && got <= wideBatch && chunks == wideChunks) || !long && got != tc.want {
			t.Errorf("%s, wide: %d bytes, %d chunks", name, got, chunks)
		}
	}
}

// Counting pieces in flight would make the last request too large, and delay the end.
func TestRequestSizeIgnoresPiecesInFlight(t *testing.T) {
	d := &dispatcher{r: &run{sourceSet: &sourceSet{}}, open: []*piece{{stored: 40 << 20, requests: 1}, {stored: 12 << 20}}}
	if got, _ := d.requestSize(&sourceState{speed: withRTT(10*time.Millisecond, &speed{rate: 200 << 20})}); got != 3<<20 {
		t.Errorf("request size %d with 12 MiB waiting, want 3 MiB", got)
	}
}

// With two active sources, even Wide ones get short requests, so that they share the work.
func TestTwoWideSourcesShare(t *testing.T) {
	two := []*sourceState{{Source: &wide{n: 4}, speed: &speed{}}, {Source: &wide{n: 4}, speed: &speed{}}}
	for n, want := range map[int]int64{1: 4, 2: 1} {
		d := &dispatcher{r: &run{sourceSet: &sourceSet{all: two[:n]}}}
		if got := d.connections(two[0]); got != want {
			t.Errorf("%d sources: requests use %d connections, want %d", n, got, want)
		}
	}
}

// Other requests wait briefly for the first one to show how many connections the source can use.
func TestFirstRequestProbesConnections(t *testing.T) {
	now := time.Now()
	s := &sourceState{Source: &wide{n: 0}, speed: &speed{}}
	f := &request{from: s, connections: 1, began: now}
	d := &dispatcher{r: &run{sourceSet: &sourceSet{clock: clockAt{&now}}}, requests: map[*request]bool{}}
	if n := d.streams(s); n <= 1 {
		t.Errorf("limit of %d requests before the first, want more than 1", n)
	}
	d.requests[f] = true
	if n := d.streams(s); n != 1 {
		t.Errorf("limit of %d requests during the first, want 1", n)
	}
	now = now.Add(wideProbeTime)
	if n := d.streams(s); n <= 1 {
		t.Errorf("limit of %d requests during a slow first one, want more than 1", n)
	}
	f.began, s.ended = now, true
	if n := d.streams(s); n <= 1 {
		t.Errorf("limit of %d requests after an inconclusive first one, want more than 1", n)
	}
}

// A wide request blocks further requests to its source, but earlier narrow requests do not block it.
func TestOneWideRequestAtATime(t *testing.T) {
	s := &sourceState{Source: &wide{n: 4}, speed: &speed{}}
	d := &dispatcher{r: &run{sourceSet: &sourceSet{}}, requests: map[*request]bool{{from: s, connections: 1}: true}}
	if n := d.streams(s); n <= 1 {
		t.Errorf("limit of %d requests during a narrow one, want more than 1", n)
	}
	d.requests[&request{from: s, connections: 4}] = true
	if n := d.streams(s); n != 1 {
		t.Errorf("limit of %d requests during a wide one, want 1", n)
	}
}

func TestDeltasLimitTheRequestsToASource(t *testing.T) {
	for deltas, want := range map[bool]int{false: inflight.SharedMax, true: deltaRequests} {
		s := &sourceState{speed: &speed{}}
		d := &dispatcher{r: &run{sourceSet: &sourceSet{}, o: Options{Streams: inflight.SharedMax}},
			requests: map[*request]bool{{from: s, deltas: deltas}: true}}
		if got := d.streams(s); got != want {
			t.Errorf("deltas %t: %d requests, want %d", deltas, got, want)
		}
	}
}
