package replicate

import (
	"slices"
	"sync"
	"time"

	"loggia/transfer/pack"
)

// Progress describes a replication, in stored bytes. The counters never decrease, and at the end Have + Sent = Total.
type Progress struct {
	Total   int64 // all frames with chunks of the disk, counted once per span that lists them
	Have    int64 // the part of Total that was already present, or was saved by deltas
	Saved   int64 // the part of Have that deltas saved
	Sent    int64 // downloaded and stored
	Wire    int64 // all received frames, including tree nodes
	Wasted  int64 // the part of Wire that was duplicate or not requested
	Retries int   // repeated requests, to the same source or another
	Source  string
	Sources []SourceProgress // the sources used so far; read-only
}

// SourceProgress is one source's part of a Progress.
type SourceProgress struct {
	Name     string
	Bytes    int64  // its part of Progress.Wire
	InFlight int    // open requests
	Failed   string // why it is no longer used; empty while it is
}

// meter maintains a run's Progress and passes every change to Options.Progress. It is safe for concurrent use.
type meter struct {
	notify func(Progress)

	mu   sync.Mutex
	p    Progress             // guarded by mu
	last time.Time            // guarded by mu; when the last frame was stored
	at   map[*sourceState]int // guarded by mu; indexes into p.Sources
}

func (m *meter) begin(total int64) { m.change(func(p *Progress) { p.Total = total }) }

// present adds bytes that the target already has to Have. Sent can exceed its estimate, so Have is capped to keep their
// sum within Total.
func (m *meter) present(stored int64) {
	m.change(func(p *Progress) { p.Have = min(p.Have+stored, p.Total-p.Sent) })
}

// saved adds the bytes by which a delta was smaller than its frame.
func (m *meter) saved(stored int64) {
	m.change(func(p *Progress) {
		stored = min(stored, p.Total-p.Sent-p.Have)
		p.Have = p.Have + stored
		p.Saved = p.Saved + stored
	})
}

// kept counts a frame from s that the target has stored. Re-encoded frames can be larger than planned, so Sent is
// capped to keep Have + Sent within Total.
func (m *meter) kept(s *sourceState, kind pack.Kind, stored int64) {
	m.change(func(p *Progress) {
		m.last = time.Now()
		m.source(s, func(e *SourceProgress) { e.Bytes += stored })
		p.Wire += stored
		if kind == pack.Data {
			p.Sent = min(p.Sent+stored, p.Total-p.Have)
		}
	})
}

// wasted counts a frame from s that was discarded because none of its chunks was needed.
func (m *meter) wasted(s *sourceState, stored int64) {
	m.change(func(p *Progress) {
		p.Wire += stored
		p.Wasted += stored
		m.source(s, func(e *SourceProgress) { e.Bytes += stored })
	})
}

// countRequest records the start (n = 1) or the end (n = -1) of a request to s.
func (m *meter) countRequest(s *sourceState, n int) {
	m.change(func(p *Progress) {
		if n > 0 {
			p.Source = s.Name()
		}
		m.source(s, func(e *SourceProgress) { e.InFlight += n })
	})
}

// retried counts a retry. fault is the reason why the source is no longer used, if any.
func (m *meter) retried(s *sourceState, fault string) {
	m.change(func(p *Progress) {
		p.Retries++
		m.source(s, func(e *SourceProgress) { e.Failed = fault })
	})
}

func (m *meter) total() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.p.Total
}

// sinceLastFrame returns the time since the last frame was stored.
func (m *meter) sinceLastFrame() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.last)
}

// end makes Have + Sent equal Total. A gap remains if sources sent only the needed parts of frames, and so less than planned.
func (m *meter) end() { m.change(func(p *Progress) { p.Have = p.Total - p.Sent }) }

// source updates a source's entry in a copy of the list, because the callback may have kept the old list. m.mu is held.
func (m *meter) source(s *sourceState, fn func(*SourceProgress)) {
	list := slices.Clone(m.p.Sources)
	i, ok := m.at[s]
	if !ok {
		i = len(list)
		m.at[s] = i
		list = append(list, SourceProgress{Name: s.Name()})
	}
	fn(&list[i])
	m.p.Sources = list
}

// change applies fn and reports the result under the lock, so that reports stay in order.
func (m *meter) change(fn func(*Progress)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	fn(&m.p)
	if m.notify != nil {
		m.notify(m.p)
	}
}
