package replicate

import (
	"time"

	"loggia/internal/inflight"
)

func withRTT(rtt time.Duration, s *speed) *speed {
	s.link = &inflight.Path{}
	if rtt > 0 {
		s.link.RecordLatency(rtt)
	}
	return s
}
