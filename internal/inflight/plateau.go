package inflight

import (
	"math"
	"time"
)

const (
	// The throughput is compared between periods of at least minPeriod, because that of single rounds varies too much.
	minPeriod = 600 * time.Millisecond
	// Each step keeps trimShare of the requests. It is undone if less than keptThroughput of the throughput remains.
	trimShare      = 0.8
	keptThroughput = 0.98
	// A limit ends when the throughput changes by the factor changedThroughput, or after plateauTTL.
	changedThroughput = 1.25
	plateauTTL        = 30 * time.Second
)

// plateau removes the surplus of a window whose throughput has stopped rising, since each request costs memory and CPU
// time at both ends. It lowers a limit step by step for as long as the throughput stays the same.
type plateau struct {
	period period

	throughput float64   // bytes per second in the last periods without a limit
	limit      float64   // requests; 0 for none
	previous   float64   // requests before the last step
	expires    time.Time // zero until the last step has been judged
}

// period sums up consecutive rounds.
type period struct {
	took                  time.Duration
	bytes, requestSeconds float64
}

// update adds a round to the period, and judges the period once it has the given length. best is the highest rate that
// one request has had.
func (p *plateau) update(now time.Time, m measurement, best, floor float64, length time.Duration) {
	p.period.took += m.took
	p.period.bytes += m.bytes
	p.period.requestSeconds += m.requests * m.took.Seconds()
	if p.period.took < length {
		return
	}
	throughput := p.period.bytes / p.period.took.Seconds()
	requests := math.Round(p.period.requestSeconds / p.period.took.Seconds())
	p.period = period{}

	change := throughput / max(1, p.throughput)
	steady := change < changedThroughput && change > 1/changedThroughput
	surplus := requests > floor && throughput < minUsefulShare*best*requests
	switch {
	case !steady, p.limit == 0 && !surplus:
		*p = plateau{throughput: throughput}
	case p.limit == 0:
		p.throughput = (p.throughput + throughput) / 2
		p.trim(requests, floor)
	case !p.expires.IsZero():
		if now.After(p.expires) {
			*p = plateau{throughput: throughput}
		} else if change < keptThroughput && p.limit > floor {
			p.limit++ // a period was fast by chance, or the link has changed
		}
	case change < keptThroughput:
		p.limit = p.previous
		p.expires = now.Add(plateauTTL)
	case p.limit == floor:
		p.expires = now.Add(plateauTTL)
	default:
		p.trim(p.limit, floor)
	}
}

func (p *plateau) trim(requests, floor float64) {
	p.previous = requests
	p.limit = max(floor, math.Floor(trimShare*requests))
}
