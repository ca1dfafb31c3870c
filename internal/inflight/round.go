package inflight

import "time"

const (
	// minRound is long enough to measure the CPU load, which the kernel counts in steps of 10 ms.
	minRound = 200 * time.Millisecond
	// maxPause is the longest time without requests that a round may span.
	maxPause = time.Second
)

// round collects the measurements for one decision of the controller. It does not count the time without requests.
type round struct {
	updated     time.Time
	active      time.Duration  // time with at least one open request
	requestTime time.Duration  // sum of the times for which each request was open
	waited      time.Duration  // sum of the times that the deliveries took, which may have begun in earlier rounds
	bytes       int64          // delivered
	deliveries  int            // calls of Request.Add
	idle        func() float64 // nil until the CPU is watched
}

// measurement is the result of a round.
type measurement struct {
	took     time.Duration // time with open requests
	requests float64       // mean number in flight
	rate     float64       // bytes per second of one request
	wait     time.Duration // mean time between two deliveries of one request
	idle     float64       // share of the cores
}

// stale reports whether a request that begins now, on an unused link, should start a new round.
func (r *round) stale(now time.Time) bool {
	return r.deliveries == 0 && r.active > maxPause || now.Sub(r.updated) > maxPause
}

// advance accounts for the time since the last call, in which that many requests were open.
func (r *round) advance(now time.Time, open int) {
	if open > 0 {
		passed := now.Sub(r.updated)
		r.active += passed
		r.requestTime += passed * time.Duration(open)
	}
	r.updated = now
}

func (r *round) deliver(bytes int, took time.Duration, cpu CPU) {
	r.waited += took
	r.bytes += int64(bytes)
	r.deliveries++
	if r.idle == nil {
		r.watch(cpu)
	}
}

func (r *round) watch(cpu CPU) {
	if cpu != nil {
		r.idle = cpu.Watch()
	}
}

// complete reports whether the round is long enough, and each open request has had time to deliver something.
func (r *round) complete() bool {
	return r.active >= minRound && r.bytes > 0 && float64(r.deliveries) > r.requests()-0.5
}

func (r *round) requests() float64 { return float64(r.requestTime) / float64(r.active) }

// result divides the bytes by the longer of two times. requestTime includes requests that have delivered nothing yet, and
// waited includes the work on a large delivery before the round began.
func (r *round) result() measurement {
	m := measurement{
		took:     r.active,
		requests: r.requests(),
		rate:     float64(r.bytes) / max(r.requestTime, r.waited).Seconds(),
		wait:     r.waited / time.Duration(r.deliveries),
		idle:     1,
	}
	if r.idle != nil {
		m.idle = r.idle()
	}
	return m
}
