package client

import (
	"net/http"
	"strconv"
	"sync"
	"time"

	"loggia/api/v1"
)

// staleMemory is how long StateAge reports a stale response. A command that runs for longer has read newer responses in
// the meantime.
const staleMemory = 10 * time.Second

// staleReads remembers the last response that a node gave without a leader.
type staleReads struct {
	mu       sync.Mutex
	age      time.Duration
	received time.Time
}

func (s *staleReads) note(k call, resp *http.Response) {
	seconds, err := strconv.ParseFloat(resp.Header.Get(v1.AgeHeader), 64)
	stale := err == nil && k.query.Get("consistency") != "stale"
	written := k.method != get && !k.content && resp.StatusCode < http.StatusMultipleChoices
	if !stale && !written {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.age = 0
	if stale {
		s.age = max(time.Duration(seconds*float64(time.Second)), time.Millisecond)
		s.received = time.Now()
	}
}

// StateAge returns the age of the state behind a recent response that no leader has confirmed. It returns 0 if there
// was no such response in the last 10 seconds, or a write has succeeded since.
func (c *Client) StateAge() time.Duration {
	s := &c.seen.stale
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.received) > staleMemory {
		return 0
	}
	return s.age
}
