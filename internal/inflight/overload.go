package inflight

import "time"

const (
	// overloadTTL is how long a refusal or a timeout limits the window at most.
	overloadTTL = 2 * time.Minute
	// maxTimeouts is how often timeouts can halve the size of a request.
	maxTimeouts = 4
)

// overload is the limit that refusals and timeouts have put on a window. A failure halves it, and it rises by 1 for each
// 2 windows of successful requests.
type overload struct {
	requests float64
	at       time.Time // of the last halving
	timeouts int
}

// limit returns the number of requests that is allowed, up to most.
func (o *overload) limit(most int) int {
	if time.Since(o.at) >= overloadTTL {
		return most
	}
	return min(most, int(o.requests))
}

// record counts the failure of an attempt that began at the given time, while open requests were in flight.
func (o *overload) record(began time.Time, open int, timedOut bool) {
	if began.Before(o.at) {
		return
	}
	o.requests = max(1, float64(o.limit(open))/2)
	o.at = time.Now()
	if timedOut {
		o.timeouts = min(maxTimeouts, o.timeouts+1)
	}
}

func (o *overload) succeeded() {
	if o.requests > 0 {
		o.requests += 1 / (2 * o.requests)
	}
	if time.Since(o.at) >= overloadTTL {
		o.timeouts = 0
	}
}

// Refusal is the error of a request that a server or proxy has refused without processing it, because it has too many.
// The request can be sent again.
type Refusal struct {
	Err   error
	After time.Duration // the pause that the server has asked for, or 0
}

func (r Refusal) Error() string { return r.Err.Error() }
func (r Refusal) Unwrap() error { return r.Err }
