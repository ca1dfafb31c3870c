package replicate

import (
	"time"

	"loggia/internal/inflight"
)

func withRTT(rtt time.Duration, s *speed) *speed {
	s.link = &inflight.Link{}
	if rtt > 0 {
		s.link.RecordLatency(rtt)
	}
	return s
}
