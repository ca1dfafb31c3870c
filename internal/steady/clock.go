// Package steady provides a clock that does not follow jumps of the system clock. It can be corrected against other
// machines before they rely on it.
package steady

import (
	"sync"
	"time"
)

// catchUp sets the slew rate towards the system clock: 1/catchUp of the elapsed time. The clock thus runs at 75% to
// 125% of real speed, and absorbs a one-hour jump in four hours. Leases and grace periods are up to 20% shorter during
// that time.
const catchUp = 4

// Clock starts at the system time and then advances with a monotonic counter. It is safe for concurrent use.
type Clock struct {
	wall  func() time.Time
	count func() time.Duration
	floor func() time.Time

	mu       sync.Mutex
	last     time.Duration // value of count when at was computed
	at       time.Time
	disputed bool          // other machines found the system time wrong; it is ignored until it is close again
	heard    time.Time     // the floor when it last rose
	since    time.Duration // value of count when heard was set
	// confirmed is the latest time confirmed by the floor or by other machines, plus the time elapsed since.
	confirmed time.Time
}

// New returns a clock. wall returns the system time, which may jump. count is a monotonic counter. floor returns the
// latest time that the cluster has seen, and the clock is never behind it.
func New(wall func() time.Time, count func() time.Duration, floor func() time.Time) *Clock {
	return &Clock{wall: wall, count: count, floor: floor, last: count(), at: wall().Round(0)}
}

// Now returns the time. It goes backwards only if Confirm, Correct or Resume sets it back, or the floor is lowered.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()

	wall := c.wall().Round(0)
	floor := c.floor()
	now := c.count()
	passed := max(0, now-c.last)
	c.last = now
	c.at, c.confirmed = c.at.Add(passed), c.confirmed.Add(passed)

	if floor.Before(c.heard) { // an operator corrected the time, or the cluster was recovered
		c.confirmed = floor
		if c.at.After(wall) {
			c.at = wall
		}
	}
	if !floor.Equal(c.heard) {
		c.heard = floor
		c.since = now
	}
	if c.confirmed.Before(floor) {
		c.confirmed = floor
	}

	off := wall.Sub(c.at)
	c.disputed = c.disputed && off.Abs() > Apart
	if !c.disputed {
		c.at = c.at.Add(min(max(off, -passed/catchUp), passed/catchUp))
	}
	if c.at.Before(floor) {
		c.at = floor
	}
	return c.at
}

// Unconfirmed returns the latest confirmed time, and the time that the clock has or is moving towards. They are far
// apart if the system clock jumped forward or the process was down, and no other machine has confirmed the new time.
func (c *Clock) Unconfirmed() (from, to time.Time) {
	to = c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if wall := c.wall().Round(0); !c.disputed && wall.After(to) {
		to = wall
	}
	return c.confirmed, to
}

// Disputed reports whether other machines have found this machine's time wrong, and it still is.
func (c *Clock) Disputed() bool {
	c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.disputed
}

// Confirm declares the system time correct and steps the clock to it, forwards or backwards. Call it only before others
// rely on the clock. The clock is never set behind a time that is known to have passed.
func (c *Clock) Confirm() { c.begin(c.wall().Round(0), false) }

// Correct is like Confirm, but sets the clock to right and stops it from following the system time, which may be wrong.
func (c *Clock) Correct(right time.Time) { c.begin(right, true) }

// Resume is like Confirm, but sets the clock to the latest time that is known to have passed. Use it if the system time
// cannot be verified.
func (c *Clock) Resume() { c.begin(time.Time{}, false) }

func (c *Clock) begin(right time.Time, disputed bool) {
	c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disputed = disputed
	if disputed || c.at.Sub(right) > Apart {
		c.at = right
	}
	if c.confirmed.Before(right) {
		c.confirmed = right
	}
	if least := c.heard.Add(c.last - c.since); c.at.Before(least) {
		c.at = least
	}
}

// Source tells the time. A component gets the node's *Clock if it compares times with those in the cluster state, and
// System otherwise.
type Source interface {
	Now() time.Time
}

// System is the system clock.
type System struct{}

func (System) Now() time.Time { return time.Now() }
