// Package inflight decides how many requests a transfer keeps in flight. It is the only package that does.
//
// A window starts at a small floor. It widens while further requests raise the throughput, and
// narrows when they stop doing so or the server refuses them (docs/development/tuning.md, "Windows").
package inflight

import (
	"sync"
	"time"
)

const (
	// Max is the widest window, in requests.
	Max = 64
	// Usual is the floor of most windows.
	Usual = 4
)

// Options configures a Link. The zero value is valid.
type Options struct {
	Floor   int // requests that the link starts with; 0 means Usual
	Ceiling int // 0 means Max
	CPU     CPU // nil assumes idle cores
}

// CPU measures the load of the cores that the process may use. Under load, a window needs more evidence to widen, and a
// slow response may have waited for a core rather than for the network.
type CPU interface {
	// Watch starts a measurement. Its result returns the share of the cores that has been idle since, from 0 to 1.
	Watch() (idle func() float64)
}

// Path measures one direction of a network path, and sizes the window of the transfers that use it. It is safe for
// concurrent use. The zero value has the default Options, and a nil Path always stays at the floor.
type Path struct {
	mu       sync.Mutex
	cpu      CPU
	open     int // requests
	round    round
	control  controller
	overload overload
	latency  latency
}

// NewPath returns a path that has measured nothing.
func NewPath(o Options) *Path {
	return &Path{cpu: o.CPU, control: controller{floor: float64(o.Floor), ceiling: float64(o.Ceiling)}}
}

// Requests returns the window of a transfer whose own floor is near. It is below near only while the server refuses
// requests or is very slow.
func (l *Path) Requests(near int) int {
	if l == nil {
		return near
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.requests(near)
}

func (l *Path) requests(near int) int {
	return min(l.control.window(near), l.overload.limit(max(near, Max)))
}

// Allowed is Requests for small requests that are started all at once. It does not wait for measurements, and allows
// 4 times as many to a distant server.
func (l *Path) Allowed(near int) int {
	if l.Distant() {
		near = min(Max, 4*near)
	}
	return l.Requests(near)
}

// Admits reports whether a transfer that has own requests in flight may start another. Each transfer has its floor, and
// they share the rest of the window.
func (l *Path) Admits(near, own int) bool {
	if l == nil {
		return own < near
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	size := l.requests(near)
	return own < size && (own < near || l.open < size)
}

// Limit returns how many requests of all transfers the server is expected to accept, up to most.
func (l *Path) Limit(most int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.overload.limit(most)
}

// RequestBytes returns a size for an upload, up to most, that will not run into a proxy's timeout.
func (l *Path) RequestBytes(most int) int {
	if l == nil {
		return most
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	most >>= l.overload.timeouts
	if l.control.rate > 0 {
		most = int(min(float64(most), l.control.rate*maxWait.Seconds()/2))
	}
	return most
}

// Request measures one request. Its methods are safe for concurrent use, and those of a nil Request do nothing.
type Request struct {
	link *Path

	// The link's mutex guards these fields.
	began     time.Time
	tried     time.Time // when the current attempt began
	delivered time.Time // when Add was last called
	bytes     int64
	failed    bool // it has delivered nothing since its last refusal or timeout
	ended     bool
}

// Begin starts to measure a request. The caller must end it.
func (l *Path) Begin() *Request {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	if l.open == 0 && l.round.stale(now) {
		l.round = round{updated: now}
		l.control.resume(now)
	}
	l.round.advance(now, l.open)
	l.open++
	return &Request{link: l, began: now, tried: now, delivered: now}
}

// Add counts bytes that the request has delivered.
func (r *Request) Add(bytes int) {
	if r == nil {
		return
	}
	l := r.link
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	r.bytes += int64(bytes)
	r.failed = false
	l.round.advance(now, l.open)
	l.round.deliver(bytes, now.Sub(r.delivered), l.cpu)
	r.delivered = now
	if !l.round.complete() {
		return
	}

	m := l.round.result()
	l.latency.contended = m.idle < busyIdle || l.open > 1 && m.rate < slowRate
	l.control.update(now, m, l.open, l.latency.least())
	l.round = round{updated: now}
	l.round.watch(l.cpu)
}

// Overloaded records that the server or a proxy has refused the request because it has too many. That halves the window,
// but only once for requests that were in flight together. The request may be tried again before it ends.
func (r *Request) Overloaded() { r.fail(false) }

// TimedOut is Overloaded for a request that took too long. It also halves RequestBytes.
func (r *Request) TimedOut() { r.fail(true) }

func (r *Request) fail(timedOut bool) {
	if r == nil {
		return
	}
	l := r.link
	l.mu.Lock()
	defer l.mu.Unlock()

	l.overload.record(r.tried, l.open, timedOut)
	r.tried = time.Now()
	r.bytes = 0
	r.failed = true
}

// End ends the request. It is idempotent.
func (r *Request) End() {
	if r == nil {
		return
	}
	l := r.link
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.ended {
		return
	}

	now := time.Now()
	r.ended = true
	l.round.advance(now, l.open)
	l.open--
	l.control.ended(r.began)
	if !r.failed {
		l.overload.succeeded()
		l.latency.finished(r.bytes, now.Sub(r.began))
	}
}
