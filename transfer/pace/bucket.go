package pace

import "time"

// Class is the priority of a flow.
type Class uint8

// The priorities, from lowest to highest.
const (
	Low Class = iota
	Normal
	High
	classes
)

// ParseClass parses the output of String. Any other input gives Normal.
func ParseClass(s string) Class {
	switch s {
	case "low":
		return Low
	case "high":
		return High
	}
	return Normal
}

// String returns "low", "normal" or "high".
func (c Class) String() string {
	switch c {
	case Low:
		return "low"
	case High:
		return "high"
	}
	return "normal"
}

// Key names a limit.
type Key string

// Token bucket parameters.
const (
	// burst is the capacity of a bucket, as a duration at its rate.
	burst = 100 * time.Millisecond
	// share keeps lower classes from starving. Each one that waits for a bucket is credited with this fraction of the
	// bytes granted to a higher class, and may spend the credit ahead of that class.
	share = 1.0 / 20
	// overhead is the fraction that TLS, TCP and IP add to the payload; see DESIGN.md.
	overhead = 0.03
)

// cost returns the tokens that n bytes of payload consume.
func cost(n int) float64 { return float64(n) * (1 + overhead) }

// bucket is one limit. The pacer's lock guards it.
//
//	level <= rate * burst; level >= -cost(maxPiece)
type bucket struct {
	key    Key
	rate   float64          // bytes per second, above zero
	level  float64          // available bytes; negative in debt
	at     time.Duration    // time of the last fill
	used   time.Duration    // time of the last use
	sum    float64          // total bytes granted
	credit [classes]float64 // bytes that each class may send ahead of higher ones; see share
	// waiting counts the waiting flows by class. The scheduler recounts them on every pass.
	waiting [classes]int
}

// fill adds the tokens earned since the last call.
func (b *bucket) fill(now time.Duration) {
	if dt := now - b.at; dt > 0 {
		b.level = min(b.level+b.rate*dt.Seconds(), b.rate*burst.Seconds())
	}
	b.at = now
}

// readyAt returns when the bucket will be out of debt. The debt never exceeds the cost of one piece.
func (b *bucket) readyAt(now time.Duration) time.Duration {
	if b.level >= 0 {
		return now
	}
	return now + time.Duration(-b.level/b.rate*float64(time.Second)) + time.Nanosecond
}

// higherWaiting reports whether a class above c is waiting for the bucket.
func (b *bucket) higherWaiting(c Class) bool {
	for k := c + 1; k < classes; k++ {
		if b.waiting[k] > 0 {
			return true
		}
	}
	return false
}

// take charges a piece of class c to the bucket, and updates the credit of the classes.
func (b *bucket) take(n float64, c Class) {
	b.level -= n
	b.sum += n
	if b.higherWaiting(c) {
		b.credit[c] = max(0, b.credit[c]-n)
	}
	for k := range c {
		if b.waiting[k] > 0 {
			b.credit[k] = min(b.credit[k]+n*share, 2*cost(maxPiece))
		}
	}
}
