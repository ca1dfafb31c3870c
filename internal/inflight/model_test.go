package inflight_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/budget"
	"loggia/internal/inflight"
)

const (
	ms   = time.Millisecond
	step = 10 * ms

	frameBytes    = 512 << 10
	downloadBytes = 16 << 20
	uploadBytes   = 4 << 20
	initialWindow = 14 << 10 // of a TCP connection
	coreRate      = 100e6    // bytes per second that one core can process
)

// path is a network link whose connections share its rate. Each carries at most one TCP window per round trip.
type path struct {
	rtt       time.Duration
	rate      float64 // bytes per second
	tcpWindow float64
	limit     int // a proxy refuses requests beyond this number; 0 for none
}

// machine runs transfers over a path in steps of virtual time.
type machine struct {
	path
	cores   int
	foreign float64 // the share of the cores that other processes use
	batch   bool    // other work gives way to the transfers, but leaves no core idle
	upload  bool    // requests report their bytes only at the end

	budget    *budget.Budget
	transfers []*transfer
	random    *rand.Rand

	idle, total     float64 // core seconds
	served, refused int
	peakMemory      int64
}

type transfer struct {
	share    *budget.Share
	link     *inflight.Path
	window   *inflight.Window
	requests []*request
	idle     []float64 // the congestion windows of unused connections

	bytes, requestTime float64 // since the last reset
	peak               int
}

type request struct {
	measured         *inflight.Request
	wait             time.Duration // until its first byte
	congestionWindow float64
	left, unreported float64
	refused          bool
	responded        bool
}

// Watch implements inflight.CPU.
func (m *machine) Watch() func() float64 {
	idle, total := m.idle, m.total
	return func() float64 {
		if m.total == total {
			return 1
		}
		return (m.idle - idle) / (m.total - total)
	}
}

const requestMemory = 2 << 20

// simulate gives the machine a budget with that much memory, and runs a test in virtual time.
func (m *machine) simulate(t *testing.T, memory int64, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		m.budget = budget.New(budget.Limits{Memory: memory, Cores: m.cores, CPU: m})
		m.random = rand.New(rand.NewPCG(1, 2))
		test(t)
	})
}

func (m *machine) join(t *testing.T) {
	share, err := m.budget.Join(t.Context(), requestMemory)
	if err != nil {
		t.Fatal(err)
	}
	link := m.budget.NewPath(inflight.Usual)
	link.RecordLatency(m.rtt)
	window := inflight.NewWindow(link, inflight.Usual, share.Requests(requestMemory))
	m.transfers = append(m.transfers, &transfer{share: share, link: link, window: window})
}

func (m *machine) run(d time.Duration) {
	for range d / step {
		for _, tr := range m.transfers {
			m.startRequests(tr)
		}
		time.Sleep(step)
		m.move()
	}
}

func (m *machine) startRequests(tr *transfer) {
	for tr.window.TryAcquire() {
		r := &request{measured: tr.link.Begin(), wait: 3 * m.rtt, congestionWindow: initialWindow, left: downloadBytes}
		if n := len(tr.idle); n > 0 {
			r.wait = m.rtt
			r.congestionWindow = tr.idle[n-1]
			tr.idle = tr.idle[:n-1]
		}
		if m.upload {
			r.left = uploadBytes
		}
		r.left *= 0.75 + m.random.Float64()/2 // equal requests would all wait for the same round trip
		r.refused = m.limit > 0 && m.accepted() >= m.limit
		tr.requests = append(tr.requests, r)
	}
	tr.peak = max(tr.peak, len(tr.requests))

	var held int64
	for _, other := range m.transfers {
		held += other.share.Held()
	}
	m.peakMemory = max(m.peakMemory, held)
}

func (m *machine) accepted() (n int) {
	for _, tr := range m.transfers {
		for _, r := range tr.requests {
			if !r.refused {
				n++
			}
		}
	}
	return n
}

func (m *machine) demand(r *request) float64 {
	if r.wait > 0 || r.refused {
		return 0
	}
	return min(r.congestionWindow, m.tcpWindow) / m.rtt.Seconds()
}

// fairRate returns the rate per connection at which all of them together fill the capacity.
func (m *machine) fairRate(capacity float64) float64 {
	var demands []float64
	for _, tr := range m.transfers {
		for _, r := range tr.requests {
			demands = append(demands, m.demand(r))
		}
	}
	slices.Sort(demands)
	for i, d := range demands {
		if equal := capacity / float64(len(demands)-i); d > equal {
			return equal
		}
		capacity -= d
	}
	return coreRate * float64(m.cores)
}

// move advances all requests by one step. One core processes each connection.
func (m *machine) move() {
	free := float64(m.cores) * (1 - m.foreign)
	fair := min(coreRate, m.fairRate(min(m.rate, max(1, free)*coreRate)))

	var moved float64
	for _, tr := range m.transfers {
		tr.requestTime += float64(len(tr.requests)) * step.Seconds()
		tr.requests = slices.DeleteFunc(tr.requests, func(r *request) bool {
			bytes := min(r.left, min(fair, m.demand(r))*step.Seconds())
			moved += bytes
			tr.bytes += bytes
			return m.advance(tr, r, bytes)
		})
	}
	if !m.batch {
		m.idle += max(0, free*step.Seconds()-moved/coreRate)
	}
	m.total += float64(m.cores) * step.Seconds()
}

// advance gives a request its bytes, and reports whether it has ended.
func (m *machine) advance(tr *transfer, r *request, bytes float64) bool {
	r.wait -= step
	r.left -= bytes
	r.unreported += bytes
	r.congestionWindow += bytes
	if !m.upload && bytes > 0 && !r.responded {
		r.responded = true
		tr.link.RecordLatency(m.rtt)
	}
	if r.left <= 0 || !m.upload && r.unreported >= frameBytes {
		r.measured.Add(int(r.unreported))
		r.unreported = 0
	}

	switch {
	case r.refused && r.wait <= 0:
		m.refused++
		r.measured.Overloaded()
	case r.left <= 0:
		m.served++
	default:
		return false
	}
	r.measured.End()
	tr.idle = append(tr.idle, r.congestionWindow)
	tr.window.Release()
	return true
}

// measure runs for d, and returns the bytes per second and the mean requests in flight of each transfer.
func (m *machine) measure(d time.Duration) (rates, requests []float64) {
	for _, tr := range m.transfers {
		tr.bytes = 0
		tr.requestTime = 0
	}
	m.run(d)
	for _, tr := range m.transfers {
		rates = append(rates, tr.bytes/d.Seconds())
		requests = append(requests, tr.requestTime/d.Seconds())
	}
	return rates, requests
}
