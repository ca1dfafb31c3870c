package replicate

import (
	"errors"
	"math"
	"time"
)

const (
	// requestBytes is the memory that a source takes from the pool for one request.
	requestBytes = 1 << 20
	// shedAfter is the age from which a request is canceled to return its memory. Requests on a fast link end sooner.
	shedAfter = 2 * time.Second
	// shedBlockedAfter is how long the target may accept nothing before that happens. Canceling a request that waits for the
	// target discards the data that has arrived for it.
	shedBlockedAfter = 30 * time.Second
)

// errShed cancels a request whose memory other work needs. It counts neither as a failure nor as a retry.
var errShed = errors.New("the run holds more than its share of the pool")

// sharedRequests returns how many requests fit into Options.PoolShare.
func (d *dispatcher) sharedRequests() int {
	if d.r.o.PoolShare == nil {
		return math.MaxInt
	}
	n := (d.r.o.PoolShare() - decodeBufferSize) / requestBytes
	if !d.planDone {
		n-- // for the manifest diff
	}
	return int(max(1, n))
}

// affordableRequests is sharedRequests, but has no limit while there is spare memory.
func (d *dispatcher) affordableRequests() int {
	if d.r.o.Pool.HasSpare(requestBytes) {
		return math.MaxInt
	}
	return d.sharedRequests()
}

// shed cancels one slow request if the run's share has shrunk below what it holds, and other work waits for the pool.
func (d *dispatcher) shed() {
	if len(d.requests) <= d.sharedRequests() || !d.r.o.Pool.Contended() {
		return
	}
	var oldest *request // later ones may have spare memory, or none yet
	for f := range d.requests {
		if oldest == nil || f.began.Before(oldest.began) {
			oldest = f
		}
	}
	if d.age(oldest) >= shedAfter || d.r.storing.Read().Current >= shedBlockedAfter {
		oldest.cancel(errShed)
	}
}
