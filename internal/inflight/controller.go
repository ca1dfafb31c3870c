package inflight

import (
	"cmp"
	"time"
)

const (
	// gain is the window as a multiple of the useful requests. The surplus shows whether more would help.
	gain = 2
	// Requests beyond the floor are of no use if less than minUsefulShare of all requests are useful, and these are fewer
	// than minUsefulFloors times the floor.
	minUsefulShare  = 0.7
	minUsefulFloors = 1.25

	// On a long link, requests mostly wait. Each waitStep of latency beyond longLatency allows one on busy cores at once.
	longLatency = 80 * time.Millisecond
	waitStep    = 10 * time.Millisecond

	// Each request beyond the floor needs every connection to carry ratePerExtra bytes per second, or tripBytesPerExtra in
	// each round trip. Transfers that compete for a link see the same rate, so they stop at the same window instead of
	// outbidding each other.
	ratePerExtra      = 1 << 20
	tripBytesPerExtra = 32 << 10
	// On a long link, packet loss can slow down each connection although the link is not full. So each lossStep of latency
	// allows one request at any rate, up to maxForLoss.
	lossStep   = 20 * time.Millisecond
	maxForLoss = 9

	// A window keeps its size for minHold, or holdTrips round trips, before it narrows for lack of effect. A new
	// connection needs that long to leave TCP's slow start.
	minHold   = 3 * time.Second
	holdTrips = 12
	// After a wider window has not helped, it stays at the floor for minRetryPause. Each further failure doubles that.
	minRetryPause = 10 * time.Second
	maxRetryPause = 3 * time.Minute
	// Every trialInterval, a wide window is narrowed to trialShare of its useful requests for one round. If each request
	// then runs faster, fewer were needed.
	trialInterval = 20 * time.Second
	trialShare    = 0.75

	// maxWait is the longest that a request should take to deliver something. It is a third of the usual timeout of a proxy.
	maxWait = 20 * time.Second
)

// controller sizes a window by the effect of its requests.
//
// It knows the best rate that one request has had. The throughput divided by that rate is the number of useful requests.
// While that number rises with the window, the window doubles. On a full link it stays the same, and so does the window.
type controller struct {
	floor, ceiling float64 // 0 selects the default
	extra          float64 // requests beyond the floor

	rate    float64 // bytes per second of one request in the last round
	best    float64 // the highest rate since the window was last at the floor
	scaling scaling

	heldSince time.Time // when a round last justified the current size
	wanted    float64   // the highest extra that a round has justified since

	narrowed time.Time
	draining int // open requests that began before the window was narrowed

	nextWidening time.Time // for a window at the floor
	retryPause   time.Duration
	nextTrial    time.Time
	inTrial      bool

	slow slowLink
}

// window returns the number of requests for a transfer with its own floor.
func (c *controller) window(floor int) int {
	size := min(float64(floor)+c.extra, max(float64(floor), cmp.Or(c.ceiling, Max)))
	if c.slow.limit > 0 {
		size = min(size, c.slow.limit)
	}
	return int(size)
}

// resume keeps the window of a link that has been unused, until new rounds have judged it.
func (c *controller) resume(now time.Time) {
	c.heldSince = now
	c.nextTrial = now.Add(trialInterval)
}

func (c *controller) ended(began time.Time) {
	if c.draining > 0 && !began.After(c.narrowed) {
		c.draining--
	}
}

// update sets the window after a round. open is the current number of requests.
func (c *controller) update(now time.Time, m measurement, open int, latency time.Duration) {
	floor := cmp.Or(c.floor, Usual)
	c.rate = m.rate
	c.slow.update(m)

	// A round that still had the requests of a wider window says nothing about a narrow one.
	settled := c.draining == 0 || m.requests < floor+c.extra+0.5
	if !settled && (c.extra == 0 || c.inTrial) {
		c.nextWidening = now.Add(c.retryPause) // the pause begins when the wider window has ended
		return
	}

	faster := m.rate > 1.15*c.best
	if c.extra == 0 || m.rate > c.best {
		c.best = m.rate
	}
	useful := m.requests * m.rate / c.best
	if c.extra == 0 && now.Before(c.nextWidening) {
		return
	}
	if c.extra > 0 && (c.inTrial && faster || !c.inTrial && now.After(c.nextTrial)) {
		c.inTrial = true
		c.narrow(now, min(c.extra, trialShare*useful-floor), open)
		return
	}
	if c.extra == 0 || c.inTrial {
		c.inTrial = false
		c.nextTrial = now.Add(trialInterval)
	}

	if useful >= gain*floor*minUsefulShare {
		c.retryPause = 0
	}
	c.scaling.update(m, c.extra == 0)
	step := c.step(floor, m, latency)
	if !settled {
		step = max(0, step) // the round does not show the last step yet
	}
	wanted := c.justified(floor, useful, m, latency)
	if min(step, wanted-c.extra) > (floor+c.extra)*max(0, c.scaling.growth(m)) {
		c.scaling.kept = 0 // the window outruns the evidence
	}
	c.follow(now, wanted, max(minHold, holdTrips*latency), open, step)
}

// justified returns how many requests beyond the floor a round has justified.
func (c *controller) justified(floor, useful float64, m measurement, latency time.Duration) float64 {
	if useful < minUsefulShare*m.requests && useful < minUsefulFloors*floor {
		return 0
	}
	fair := max(m.rate/ratePerExtra, m.rate*latency.Seconds()/tripBytesPerExtra, min(maxForLoss, float64(latency/lossStep)))
	return max(0, min(gain*useful-floor, fair, cmp.Or(c.ceiling, Max)-floor))
}

// step returns how many requests the window may gain after a round. It is negative if many of them are of no use, and
// take CPU time that is scarce.
//
// If 28% of the cores are idle, one round is enough to double the window. With fewer, a useless request would slow down
// the transfer, so the effect must have lasted.
func (c *controller) step(floor float64, m measurement, latency time.Duration) float64 {
	growth := max(4*(m.idle-busyIdle), c.scaling.growth(m))
	size := floor + c.extra
	waiting := float64(latency-longLatency) / float64(waitStep)
	return min((gain-1)*size, max(growth*size, max(0, waiting)-c.extra))
}

// follow widens the window toward wanted by at most step. It narrows it by a negative step at once, and to wanted after hold.
func (c *controller) follow(now time.Time, wanted float64, hold time.Duration, open int, step float64) {
	c.wanted = max(c.wanted, wanted)
	switch {
	case step < 0:
		c.narrow(now, c.extra+step, open)
	case wanted >= c.extra:
		c.extra = min(wanted, c.extra+step)
		c.heldSince = now
		c.wanted = 0
	case now.Sub(c.heldSince) >= hold:
		c.narrow(now, c.wanted, open)
		if c.extra == 0 {
			c.retryPause = min(maxRetryPause, max(minRetryPause, 2*c.retryPause))
			c.nextWidening = now.Add(c.retryPause)
		}
	}
}

func (c *controller) narrow(now time.Time, extra float64, open int) {
	c.extra = max(0, extra)
	if c.extra == 0 {
		c.scaling = scaling{}
	}
	c.heldSince = now
	c.wanted = 0
	c.narrowed = now
	c.draining = open
}

// slowLink limits a window, even below its floor, so that each request delivers something within maxWait.
type slowLink struct {
	limit  float64     // requests; 0 for none
	before measurement // the round that first exceeded maxWait
	futile bool        // fewer requests were no faster, so each connection has its own limit
}

func (s *slowLink) update(m measurement) {
	limit := max(1, m.requests*float64(maxWait)/float64(max(m.wait, 1)))
	switch {
	case m.wait <= maxWait:
		*s = slowLink{limit: limit}
	case s.before.rate == 0:
		*s = slowLink{limit: limit, before: m}
	case s.futile, m.requests < 0.8*s.before.requests && m.rate < 1.1*s.before.rate:
		s.limit = s.before.requests + 0.5
		s.futile = true
	default:
		s.limit = limit
	}
}
