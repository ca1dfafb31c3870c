package inflight

import (
	"slices"
	"time"
)

const (
	// nearLatency is the latency below which a link counts as near. A busy machine causes as much by itself.
	nearLatency = 20 * time.Millisecond

	// The latency is the lowest of the last latencySamples samples. A new sample discards those older than latencyTTL.
	latencySamples = 8
	latencyTTL     = 10 * time.Second

	// A sample may include time that the request spent in a queue: if more than quietRequests are open, if several share
	// a link at less than slowRate bytes per second each, or if the cores are busy. Such a sample can raise the latency
	// only after queuedTTL.
	quietRequests = 4
	slowRate      = 1 << 20
	queuedTTL     = 5 * time.Minute
	busyIdle      = 0.03 // the cores are busy if less than this share of them is idle

	// readTime is how long a busy node may take to read the first data of a response from a near store.
	readTime = 60 * time.Millisecond
	// From minBulkBytes on, the duration of a request includes a round trip. From minRateBytes on, it is mostly that of
	// the transfer.
	minBulkBytes = 256 << 10
	minRateBytes = 4 << 20
)

// latency estimates the time from a request to its first response bytes, without queueing.
type latency struct {
	samples     []latencySample // oldest first
	bare        time.Duration   // the latency of responses without image data
	sawData     bool            // a sample has come from a request for image data
	contended   bool            // the last round found busy cores or a slow, shared link
	requestRate float64         // bytes per second of the last request of at least minRateBytes
}

type latencySample struct {
	took time.Duration
	at   time.Time
}

// Latency returns the recent time from a request to its first response bytes without queueing, or 0 if it is unknown.
func (l *Path) Latency() time.Duration {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latency.least()
}

// Distant reports whether the latency is so long that a reader should spend memory on reading ahead, and that
// connections differ in speed. Every other link is near.
func (l *Path) Distant() bool { return l.Latency() >= nearLatency }

// RecordLatency records how long a request waited for a response that took the server little work.
func (l *Path) RecordLatency(took time.Duration) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latency.record(took, l.open)
	l.latency.bare = min(took, l.latency.least())
}

// RecordFirstData records how long a request to a node waited for its first bytes of image data. It subtracts an
// estimate of the node's own work and of the time to transfer those bytes. The subtraction does not go below the
// latency that RecordLatency has shown.
func (l *Path) RecordFirstData(took time.Duration, bytes int) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if bare := l.latency.bare; bare > 0 {
		explained := readTime
		if rate := l.latency.requestRate; rate > 0 {
			explained += time.Duration(float64(bytes) / rate * float64(time.Second))
		}
		took = max(took-explained, min(took, bare))
	}
	l.latency.recordData(took, l.open)
}

// RecordDirectData is like RecordFirstData for a request to a store, which has little work of its own.
func (l *Path) RecordDirectData(took time.Duration) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latency.recordData(took, l.open)
}

func (l *latency) least() (least time.Duration) {
	for i, s := range l.samples {
		if i == 0 || s.took < least {
			least = s.took
		}
	}
	return least
}

// recordData lets the first sample of image data replace the earlier ones, because a near node may have a distant store.
func (l *latency) recordData(took time.Duration, open int) {
	if !l.sawData {
		l.sawData = true
		l.samples = nil
	}
	l.record(took, open)
}

func (l *latency) record(took time.Duration, open int) {
	now := time.Now()
	queued := open > quietRequests || open > 0 && l.contended
	if n := len(l.samples); queued && n > 0 && took > l.least() && now.Sub(l.samples[n-1].at) < queuedTTL {
		return
	}

	l.samples = slices.DeleteFunc(l.samples, func(s latencySample) bool { return now.Sub(s.at) > latencyTTL })
	if len(l.samples) == latencySamples {
		l.samples = slices.Delete(l.samples, 0, 1)
	}
	l.samples = append(l.samples, latencySample{max(took, time.Microsecond), now})
}

// finished records a request that has delivered that many bytes.
func (l *latency) finished(bytes int64, took time.Duration) {
	took = max(took, time.Microsecond)
	if bytes >= minRateBytes {
		l.requestRate = float64(bytes) / took.Seconds()
	}
	// An upload has no time to its first byte, but the latency cannot exceed its duration.
	if bytes >= minBulkBytes && took < l.least() {
		l.samples[len(l.samples)-1].took = took
	}
}
