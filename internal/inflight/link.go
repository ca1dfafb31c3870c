// Package inflight decides how many requests a transfer keeps in flight.
//
// One connection carries at most its TCP window per round trip, so a longer link needs more requests. A slow link gains
// nothing from them, so the measured throughput must justify each one (docs/development/tuning.md, "Windows").
package inflight

import (
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	// Max is the widest window, in requests.
	Max = 64

	// nearLatency is the latency below which a link counts as near. A busy machine causes as much by itself.
	nearLatency = 20 * time.Millisecond
	// Each latencyStep adds one request per core, and at least minPerStep. A connection with Linux's default window of
	// 4 MiB carries about 100 MB/s over a round trip of this length, which is about what one core can process.
	latencyStep = 40 * time.Millisecond
	minPerStep  = 4
	// ratePerRequest is the throughput that justifies one request, in bytes per second.
	ratePerRequest = 1 << 20

	// minSampleBytes is how much a request must have moved before it says anything about the throughput.
	minSampleBytes = 256 << 10
	// minRateBytes is the size from which the duration of a request is mostly that of its transfer.
	minRateBytes = 4 << 20
	// throughputTTL is how long a throughput or an overload counts.
	throughputTTL = time.Minute

	// The latency is the lowest of the last latencySamples samples. A new sample discards those older than latencyTTL.
	latencySamples = 8
	latencyTTL     = 10 * time.Second
	// If more than quietRequests are open, or if several share a slow link, a latency sample may include time that the
	// request spent queued behind the others. Such a sample can raise the latency only after queuedTTL.
	quietRequests = 4
	queuedTTL     = 5 * time.Minute
	// readTime is how long a busy node may take to read the first data of a response from a near store.
	readTime = 60 * time.Millisecond
)

// Link holds the measurements of one direction of a network path. It is safe for concurrent use. The zero value and a
// nil Link are near.
type Link struct {
	mu        sync.Mutex
	latencies []latencySample // oldest first
	bare      time.Duration   // the last argument of RecordLatency
	sawData   bool            // a sample has come from a request for image data
	open      int             // requests
	delivered int64           // bytes of all requests so far

	throughput  float64 // bytes per second of all requests together
	measured    time.Time
	requestRate float64 // bytes per second of the last request of at least minRateBytes

	ceiling    float64 // requests; set by an overload, and raised by one per window of successes
	overloaded time.Time
}

type latencySample struct {
	took time.Duration
	at   time.Time
}

// Requests returns how many requests fill the link. near is the number for a near or slow link, and the minimum.
func (l *Link) Requests(near int) int { return l.requests(near, 0) }

// Allowed is like Requests, but assumes that a link is fast until its throughput has been measured. It is for small
// requests, and for limits on the requests of others.
func (l *Link) Allowed(near int) int { return l.requests(near, Max) }

func (l *Link) requests(near, unmeasured int) int {
	if l == nil {
		return near
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	latency := l.latency()
	if latency < nearLatency {
		return near
	}
	perStep := time.Duration(max(minPerStep, runtime.GOMAXPROCS(0)))
	n := min(Max, near+int(latency*perStep/latencyStep))
	if time.Since(l.measured) < throughputTTL {
		n = min(n, int(l.throughput/ratePerRequest))
	} else {
		n = min(n, unmeasured)
	}
	if time.Since(l.overloaded) < throughputTTL {
		n = min(n, int(l.ceiling))
	}
	return max(near, n)
}

// Latency returns the recent time from a request to its first response bytes without queueing, or 0 if it is unknown.
func (l *Link) Latency() time.Duration {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latency()
}

func (l *Link) latency() (least time.Duration) {
	for i, s := range l.latencies {
		if i == 0 || s.took < least {
			least = s.took
		}
	}
	return least
}

// RecordLatency records how long a request waited for a response that took the server little work.
func (l *Link) RecordLatency(took time.Duration) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bare = took
	l.record(took)
}

// RecordFirstData records how long a request to a node waited for its first bytes of image data. It subtracts an
// estimate of the node's own work and of the time to transfer those bytes. The subtraction does not go below the last
// value of RecordLatency.
func (l *Link) RecordFirstData(took time.Duration, bytes int) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bare > 0 {
		explained := readTime
		if l.requestRate > 0 {
			explained += time.Duration(float64(bytes) / l.requestRate * float64(time.Second))
		}
		took = max(took-explained, min(took, l.bare))
	}
	l.recordData(took)
}

// RecordDirectData is like RecordFirstData for a request to a store, which has little work of its own.
func (l *Link) RecordDirectData(took time.Duration) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.recordData(took)
}

// recordData lets the first sample of image data replace the earlier ones, because a near node may have a distant store.
func (l *Link) recordData(took time.Duration) {
	if !l.sawData {
		l.sawData = true
		l.latencies = nil
	}
	l.record(took)
}

func (l *Link) record(took time.Duration) {
	now := time.Now()
	slow := now.Sub(l.measured) < throughputTTL && l.throughput < float64(l.open)*ratePerRequest
	queued := l.open > quietRequests || l.open > 1 && slow
	if n := len(l.latencies); queued && n > 0 && took > l.latency() && now.Sub(l.latencies[n-1].at) < queuedTTL {
		return
	}
	l.latencies = slices.DeleteFunc(l.latencies, func(s latencySample) bool { return now.Sub(s.at) > latencyTTL })
	if len(l.latencies) == latencySamples {
		l.latencies = slices.Delete(l.latencies, 0, 1)
	}
	l.latencies = append(l.latencies, latencySample{max(took, time.Microsecond), now})
}

// Request measures one request. Its methods are safe for concurrent use, and those of a nil Request do nothing.
type Request struct {
	link   *Link
	began  time.Time
	before int64 // Link.delivered when it began

	// The link's mutex guards these fields.
	bytes int64
	ended bool
}

// Begin starts to measure a request. The caller must end it.
func (l *Link) Begin() *Request {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open++
	return &Request{link: l, began: time.Now(), before: l.delivered}
}

// Add counts bytes that have arrived. The throughput is what all requests have delivered since this one began. An
// increase counts at once, so that a window opens within one round trip.
func (r *Request) Add(bytes int) {
	if r == nil {
		return
	}
	l := r.link
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delivered += int64(bytes)
	r.bytes += int64(bytes)
	if r.bytes < minSampleBytes {
		return
	}
	now := time.Now()
	took := max(now.Sub(r.began), time.Microsecond)
	rate := float64(l.delivered-r.before) / took.Seconds()
	if now.Sub(l.measured) >= throughputTTL {
		l.throughput = 0
	}
	l.throughput = max(rate, l.throughput+(rate-l.throughput)/4)
	l.measured = now
}

// Overloaded records that the server refused the request because it has too many. It halves the window, but only once
// for requests that were in flight together.
func (r *Request) Overloaded() {
	if r == nil {
		return
	}
	l := r.link
	l.mu.Lock()
	defer l.mu.Unlock()
	r.bytes = 0
	if !r.began.Before(l.overloaded) {
		l.ceiling = max(1, float64(l.open)/2)
		l.overloaded = time.Now()
	}
}

// End ends the request. It is idempotent.
func (r *Request) End() {
	if r == nil {
		return
	}
	l := r.link
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.ended {
		return
	}
	r.ended = true
	l.open--
	if r.bytes < minSampleBytes {
		return
	}
	if l.ceiling > 0 {
		l.ceiling += 1 / l.ceiling
	}
	took := max(time.Since(r.began), time.Microsecond)
	if r.bytes >= minRateBytes {
		l.requestRate = float64(r.bytes) / took.Seconds()
	}
	// An upload has no time to its first byte, but the latency cannot exceed its duration.
	if took < l.latency() {
		l.latencies[len(l.latencies)-1].took = took
	}
}
