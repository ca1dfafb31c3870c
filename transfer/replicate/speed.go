package replicate

import (
	"sync"
	"sync/atomic"
	"time"

	"loggia/internal/budget"
	"loggia/internal/inflight"
	"loggia/transfer/pack"
)

// Speeds caches measurements of sources by key. It is safe for concurrent use. Sharing one per process lets each run
// start with the measurements of earlier runs.
type Speeds struct {
	budget *budget.Budget // may be nil

	mu sync.Mutex
	by map[string]*speed
}

// maxSpeeds limits the cached sources. A full cache is cleared.
const maxSpeeds = 1 << 10

func NewSpeeds() *Speeds { return NewSpeedsWithin(nil) }

// NewSpeedsWithin is like NewSpeeds, but keeps the number of concurrent requests to each source within what the
// process's budget b allows.
func NewSpeedsWithin(b *budget.Budget) *Speeds { return &Speeds{budget: b, by: map[string]*speed{}} }

func (s *Speeds) of(key string) *speed {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, ok := s.by[key]
	if !ok {
		if len(s.by) >= maxSpeeds {
			clear(s.by)
		}
		v = &speed{link: s.budget.NewPath(inflight.SourceFloor)}
		s.by[key] = v
	}
	return v
}

// speed holds the measurements of one source.
type speed struct {
	mu   sync.Mutex
	rate float64   // stored bytes per second of one connection; 0: not known
	at   time.Time // when rate was last measured

	link *inflight.Path // sizes the window; its latency is the time to the first frame

	failedAt time.Time // time of the last failed request

	// silent means that a request was given up before its first frame, and that no frame has arrived since. Such a source
	// gets no rate, so it would otherwise be the first choice of every run.
	silent atomic.Bool
}

// recordFirstFrame records the time from a request to its first frame.
func (s *speed) recordFirstFrame(kind pack.Kind, took time.Duration, bytes int) {
	s.silent.Store(false)
	if kind == pack.Data {
		s.link.RecordFirstData(took, bytes)
		return
	}
	s.link.RecordLatency(took)
}

// minSampleBytes is the smallest response that gives a useful measurement of the rate.
const minSampleBytes = 256 << 10

// recordTransfer updates the moving average of the rate with the bytes that one connection delivered in took.
func (s *speed) recordTransfer(bytes int64, took time.Duration, now time.Time) {
	if bytes < minSampleBytes {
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

// measurementTTL is how long a low rate or a failure counts against a source.
const measurementTTL = 10 * time.Minute

// recentRate returns the rate, or 0 if it is older than measurementTTL.
func (s *speed) recentRate(now time.Time) float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if age := now.Sub(s.at); age < 0 || age > measurementTTL {
		return 0
	}
	return s.rate
}

func (s *speed) failed(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failedAt = now
}

func (s *speed) hasRecentFailure(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.failedAt.IsZero() && now.Sub(s.failedAt) < measurementTTL
}

// responseTime estimates the duration of a response of this size. It returns 0 if nothing has been measured.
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
	return s.rate, s.link.Latency()
}

// Request sizes (docs/development/tuning.md, "Between regions").
const (
	minBatch   = 4 << 20 // stored bytes per request
	maxBatch   = 8 << 20
	longBatch  = 64 << 20               // maximum for a nearby source
	batchTime  = 500 * time.Millisecond // target duration of a request
	batchTrips = 4                      // target duration in round trips, if that is longer

	wideBatch = 256 << 20 // maximum for a Wide source
	wideTime  = 8         // multiplies the target duration for a Wide source
)

// batch returns how many stored bytes a request needs to last for its target duration, from minBatch up to most.
func (s *speed) batch(most int64) int64 {
	rate, rtt := s.get()
	return min(most, max(minBatch, int64(rate*max(batchTime, batchTrips*rtt).Seconds())))
}

// transferTime estimates how long one connection takes for this many bytes. It returns false if the rate is unknown.
func (s *speed) transferTime(bytes int64) (time.Duration, bool) {
	rate, rtt := s.get()
	if rate == 0 {
		return 0, false
	}
	return rtt + time.Duration(float64(bytes)/rate*float64(time.Second)), true
}
