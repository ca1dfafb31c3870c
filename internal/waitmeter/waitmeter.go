// Package waitmeter measures how long concurrent work waits for one resource, such as a store.
package waitmeter

import (
	"math"
	"sync"
	"time"
)

const (
	// window is the time constant of the average behind Reading.Mostly.
	window = 10 * time.Second
	// minTotal is the least waiting that sets Reading.Mostly, so that one short wait at the start does not.
	minTotal = 2 * time.Second
)

// Meter counts the time during which at least one call waits. The zero value is ready, and it is safe for concurrent use.
type Meter struct {
	mu      sync.Mutex
	waiting int       // calls
	first   time.Time // when the first call ever began
	changed time.Time // when the first of the waiting calls began, or any call ended
	total   time.Duration
	share   float64 // of the recent time, as of changed
}

// Reading is the state of a Meter at one moment.
type Reading struct {
	Waiting bool
	Current time.Duration // for how long calls have waited without any of them ending
	Ended   time.Time     // of the last wait; now if Waiting, and zero if there has been none
	Total   time.Duration
	Mostly  bool // more than half of the recent time was spent waiting
}

// Begin starts a wait. The caller must call End once.
func (m *Meter) Begin() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.waiting == 0 {
		m.advance()
	}
	if m.first.IsZero() {
		m.first = m.changed
	}
	m.waiting++
}

// End ends a wait.
func (m *Meter) End() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.advance()
	m.waiting--
}

// Read returns the current state.
func (m *Meter) Read() Reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	r := Reading{Waiting: m.waiting > 0, Ended: m.changed, Total: m.total}
	if r.Waiting {
		r.Current = now.Sub(m.changed)
		r.Ended = now
		r.Total += r.Current
	}
	covered := 1 - decay(now.Sub(m.first)) // the part of the window since the first call
	r.Mostly = r.Total >= minTotal && m.shareAt(now) > covered/2
	return r
}

func decay(d time.Duration) float64 { return math.Exp(-float64(d) / float64(window)) }

func (m *Meter) advance() {
	now := time.Now()
	m.share = m.shareAt(now)
	if m.waiting > 0 {
		m.total += now.Sub(m.changed)
	}
	m.changed = now
}

func (m *Meter) shareAt(now time.Time) float64 {
	kept := decay(now.Sub(m.changed))
	if m.waiting > 0 {
		return 1 - (1-m.share)*kept
	}
	return m.share * kept
}
