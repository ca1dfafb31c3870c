package replicate

import (
	"sync"
	"time"
)

// Speeds remembers how fast sources are, by their keys. It is safe for use by many goroutines. One for the
// life of a process lets each copy begin with what the last one learned.
type Speeds struct {
	mu sync.Mutex
	by map[string]*speed
}

// maxSpeeds bounds the sources remembered: nodes of a cluster, in a life.
const maxSpeeds = 1 << 10

// NewSpeeds returns a memory without memories.
func NewSpeeds() *Speeds { return &Speeds{by: map[string]*speed{}} }

func (s *Speeds) of(key string) *speed {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, ok := s.by[key]
	if !ok {
		if len(s.by) >= maxSpeeds {
			clear(s.by)
		}
		v = &speed{}
		s.by[key] = v
	}
	return v
}

// speed is what was measured of one source.
type speed struct {
	mu   sync.Mutex
	rate float64   // stored bytes per second of one connection; 0: not known
	at   time.Time // when rate was last measured

	least, before time.Duration // from a request to the first frame, the least of this turn and of the last; 0: not known
	windowStart   time.Time     // when this one began

	fault time.Time // when a request failed last
}

// rttWindow is how long the least time to a first frame counts, once or twice: while the line is full answers wait behind others, which says nothing
// of the distance. What is farther than it was shows after that.
const rttWindow = 5 * time.Minute

// first tells when an answer began, and how long after its request.
func (s *speed) first(d time.Duration, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.windowStart) >= rttWindow {
		s.before, s.least, s.windowStart = s.least, 0, now
	}
	if d = max(d, time.Microsecond); s.least == 0 || d < s.least {
		s.least = d
	}
}

// minRTT is the least time to a first frame of late; 0: not known. s.mu is held.
func (s *speed) minRTT() time.Duration {
	if s.before != 0 && s.before < s.least {
		return s.before
	}
	return s.least
}

// least is the bytes of an answer that says something about a rate.
const least = 256 << 10

// done tells what a connection brought.
func (s *speed) done(bytes int64, took time.Duration, now time.Time) {
	if bytes < least {
		return
	}
	rate := float64(bytes) / max(took, time.Millisecond).Seconds()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rate == 0 {
		s.rate = rate
	}
	s.rate += 0.3 * (rate - s.rate)
	s.at = now
}

// measurementTTL is how long a measurement, or a fault, speaks against a source that should be good.
const measurementTTL = 10 * time.Minute

// recentRate is the rate, if it was measured not long ago.
func (s *speed) recentRate(now time.Time) float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if age := now.Sub(s.at); age < 0 || age > measurementTTL {
		return 0
	}
	return s.rate
}

// failed tells that a request failed.
func (s *speed) failed(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = now
}

func (s *speed) hasRecentFailure(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.fault.IsZero() && now.Sub(s.fault) < measurementTTL
}

// responseTime is how long an answer of so many bytes takes, as far as that can be said; 0: not at all.
func (s *speed) responseTime(bytes int64) time.Duration {
	if took, ok := s.transferTime(bytes); ok {
		return took
	}
	_, rtt := s.get()
	return rtt
}

func (s *speed) get() (rate float64, rtt time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rate, s.minRTT()
}

// The measures of flights (docs/tuning.md, "Between regions").
const (
	maxRequests = 12 // at once, of a run; each that brings bytes holds 1 MiB of the pool

	nearRequests = 3                     // at once to a source that is near
	rttStep      = 20 * time.Millisecond // of round trip allow one more

	minBatch   = 4 << 20 // stored bytes asked for at once
	maxBatch   = 8 << 20
	longBatch  = 64 << 20               // the most, from a source that is near
	batchTime  = 500 * time.Millisecond // of a flight, or
	batchTrips = 4                      // round trips, where these take longer

	wideBatch = 256 << 20 // the most, from a source that reads over several connections at once, and
	wideTime  = 8         // times as long
)

// requests is how many requests at once fill the way to the source.
func (s *speed) requests() int {
	_, rtt := s.get()
	return min(maxRequests, nearRequests+int(rtt/rttStep))
}

// near says whether the first frame of an answer comes soon, while others are on their way, too. Connections to farther sources are not equally
// fast: what is asked for at once keeps to a slow one.
func (s *speed) near() bool {
	_, rtt := s.get()
	return rtt < 2*rttStep
}

// batch is how many stored bytes to ask for at once, at most so many.
func (s *speed) batch(most int64) int64 {
	rate, rtt := s.get()
	return min(most, max(minBatch, int64(rate*max(batchTime, batchTrips*rtt).Seconds())))
}

// transferTime is how long a connection takes for so many bytes, if that can be said.
func (s *speed) transferTime(bytes int64) (time.Duration, bool) {
	rate, rtt := s.get()
	if rate == 0 {
		return 0, false
	}
	return rtt + time.Duration(float64(bytes)/rate*float64(time.Second)), true
}
