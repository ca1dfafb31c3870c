// Package steady is a clock that does not jump when the machine's does, and that others can put right before it counts for them.
package steady

import (
	"sync"
	"time"
)

// catchUp is how fast the clock goes towards the machine's, as a part of the time that passes: it never goes slower than three quarters, nor faster than
// five, and is right again four hours after the machine's clock was set by one. Leases and grace times are a fifth shorter meanwhile.
const catchUp = 4

// Clock begins with the machine's time and then counts what passes. It is safe for use by many goroutines.
type Clock struct {
	wall  func() time.Time
	count func() time.Duration
	floor func() time.Time

	mu     sync.Mutex
	last   time.Duration // of count, when at was computed
	at     time.Time
	astray bool          // others have said that the machine's time is wrong: the clock does not go towards it until it is near
	heard  time.Time     // the floor when it last rose
	since  time.Duration // of count, when that was seen
	// confirmed is the latest time that the floor or other machines vouch for, plus what has passed since.
	confirmed time.Time
}

// New returns a clock. wall is the machine's time, which may jump, and count what passed since some moment, which does not. The clock is never behind floor:
// the largest time that those it is compared with have seen.
func New(wall func() time.Time, count func() time.Duration, floor func() time.Time) *Clock {
	return &Clock{wall: wall, count: count, floor: floor, last: count(), at: wall().Round(0)}
}

// Now returns the time; it never goes backwards, but where the methods below put it back, or the floor is lowered.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	wall, floor := c.wall().Round(0), c.floor()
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
		c.heard, c.since = floor, now
	}
	if c.confirmed.Before(floor) {
		c.confirmed = floor
	}
	off := wall.Sub(c.at)
	c.astray = c.astray && off.Abs() > Apart
	if !c.astray {
		c.at = c.at.Add(min(max(off, -passed/catchUp), passed/catchUp))
	}
	if c.at.Before(floor) {
		c.at = floor
	}
	return c.at
}

// Unconfirmed returns the latest time that is vouched for, and the time that the clock has or is moving towards.
// They are far apart after the machine's clock has jumped forward, or the process was down, with no other machine
// to confirm it.
func (c *Clock) Unconfirmed() (from, to time.Time) {
	to = c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if wall := c.wall().Round(0); !c.astray && wall.After(to) {
		to = wall
	}
	return c.confirmed, to
}

// Disputed reports whether other machines have found this machine's time wrong, and it still is.
func (c *Clock) Disputed() bool {
	c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.astray
}

// Confirm tells the clock that the machine's time is right, before it counts for others: only then may it jump. It goes back where it is ahead, as when the machine
// was put right since the clock began. It never begins behind what it knows to be reached.
func (c *Clock) Confirm() { c.begin(c.wall().Round(0), false) }

// Correct tells the clock the right time where the machine's is wrong, or may be: the clock does not go towards that. Else it is as Confirm.
func (c *Clock) Correct(right time.Time) { c.begin(right, true) }

// Resume has the clock begin at what it knows to be reached, as nobody can say whether the machine's time is right. Else it is as Confirm.
func (c *Clock) Resume() { c.begin(time.Time{}, false) }

func (c *Clock) begin(right time.Time, astray bool) {
	c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.astray = astray; astray || c.at.Sub(right) > Apart {
		c.at = right
	}
	if c.confirmed.Before(right) {
		c.confirmed = right
	}
	if least := c.heard.Add(c.last - c.since); c.at.Before(least) {
		c.at = least
	}
}
