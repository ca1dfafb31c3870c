package inflight

import "time"

const (
	// evidenceTime is the time constant of the moving averages. Single rounds vary too much on a busy machine.
	evidenceTime = time.Second
	// While requests keep provenShare of their rate, a window may widen by provenGrowth in each evidenceTime. Below
	// keptShare, they give no reason to keep its size.
	provenShare  = 0.88
	keptShare    = 0.85
	provenGrowth = 0.5
)

// scaling measures whether the throughput rises in proportion to a window. That is so if each request keeps its rate.
type scaling struct {
	mean float64 // moving average of the bytes per second of one request
	best float64 // the highest mean since the window was last at the floor
	kept float64 // moving average of the rate as a share of best; it starts at 0, so that evidence takes time
}

func (s *scaling) update(m measurement, atFloor bool) {
	if s.mean == 0 {
		s.mean = m.rate
	}
	s.mean += (m.rate - s.mean) * m.weight()
	if atFloor || s.mean > s.best {
		s.best = s.mean
	}
	s.kept += (min(1, m.rate/s.best) - s.kept) * m.weight()
}

// growth returns the share by which the evidence lets a window change after a round, from -1 to provenGrowth.
func (s *scaling) growth(m measurement) float64 {
	switch {
	case min(s.kept, m.rate/s.best) >= provenShare:
		return provenGrowth * m.weight()
	case s.kept >= keptShare:
		return 0
	}
	return -1
}

// weight returns the share of evidenceTime that the round covers, up to 1.
func (m measurement) weight() float64 { return min(1, float64(m.took)/float64(evidenceTime)) }
