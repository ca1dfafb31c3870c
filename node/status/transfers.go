package status

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/internal/waitmeter"
)

// Key identifies the replica that a transfer writes: one disk in one slot of the node's region.
type Key struct {
	Disk string
	Slot int
}

// Source is a replication source of a transfer.
type Source struct {
	Name     string
	Bytes    int64 // received from it
	InFlight int   // open requests
	Failed   string
	Rate     float64 // bytes per second, as Detail.Rate
}

// Report is the progress of a transfer. Its byte counts never decrease.
type Report struct {
	Total   int64    // stored bytes that the replica needs
	Have    int64    // of these, bytes that were there before the transfer began
	Sent    int64    // of these, bytes fetched and kept
	Source  string   // the source in use
	Sources []Source // new ones are appended; names need not be unique
	Retries int      // repeated requests
	Wasted  int64    // bytes that were received and discarded
	Deltas  bool     // the transfer may use deltas, and so need fewer bytes than are left
	Saved   int64    // the part of Have that deltas saved
}

// Detail is a transfer at one moment.
type Detail struct {
	Key
	Report
	Rate    float64 // bytes per second, averaged exponentially over about RateWindow; 0 at first and when stalled
	Started time.Time
	Moved   time.Time         // when the last byte arrived
	At      time.Time         // when this was read
	Store   waitmeter.Reading // of its waits for the target store
}

// Left returns the bytes still to come.
func (d Detail) Left() int64 { return max(0, d.Total-d.Have-d.Sent) }

// ETA returns the remaining time at the current rate, or false if there is no rate or the data has stopped.
func (d Detail) ETA() (time.Duration, bool) {
	if d.Rate < 1 || d.At.Sub(d.Moved) > sourceStallTime {
		return 0, false
	}
	seconds := float64(d.Left()) / d.Rate
	return time.Duration(min(seconds, maxETA.Seconds()) * float64(time.Second)), true
}

// sourceWait returns how long the transfer has received nothing although it could have stored it.
func (d Detail) sourceWait() time.Duration {
	return max(0, min(d.At.Sub(d.Moved), time.Since(d.Store.Ended)))
}

// maxETA caps the ETA.
const maxETA = 10 * 365 * 24 * time.Hour

// Parameters of the rate measurement.
const (
	RateWindow  = 10 * time.Second       // the time constant of its average
	sample      = 250 * time.Millisecond // the shortest sampling interval
	rateTimeout = 3 * RateWindow         // after this long without data, the rate is 0
)

// meter averages the rate of a count that only grows.
type meter struct {
	rate     float64
	measured int64
	since    time.Time
	age      time.Duration // of the samples in rate
}

// at returns the meter's state at a later time, when the count is n. A clock that goes back leaves the rate unchanged.
func (m meter) at(now time.Time, n int64) meter {
	dt := now.Sub(m.since)
	if dt < 0 {
		m.since = now // the clock went back
	}
	if dt < sample {
		return m
	}
	rate := float64(max(0, n-m.measured)) / dt.Seconds()
	if m.rate == 0 {
		m.age = 0
	}
	m.age += dt
	// A young meter takes the plain mean, so that its first sample does not linger.
	weight := max(1-math.Exp(-float64(dt)/float64(RateWindow)), float64(dt)/float64(m.age))
	m.rate += weight * (rate - m.rate)
	if n == m.measured && dt > rateTimeout {
		m.rate = 0
	}
	m.measured = n
	m.since = now
	return m
}

// seen returns the rate at a later time. Data arrives in frames, so a short gap does not lower it.
func (m meter) seen(now time.Time, n int64) float64 {
	if now.Sub(m.since) < time.Second {
		return m.rate
	}
	return m.at(now, n).rate
}

// Registry holds the running transfers and imports of a node. It is safe for concurrent use.
type Registry struct {
	clock steady.Source

	mu      sync.Mutex
	table   map[Key]*Transfer
	imports map[gallery.ImportID]*Import
	waits   []Wait
	moved   chan struct{} // closed and replaced at each change of table
}

func NewRegistry(clock steady.Source) *Registry {
	return &Registry{clock: clock, table: map[Key]*Transfer{}, imports: map[gallery.ImportID]*Import{}, moved: make(chan struct{})}
}

// Transfer is one entry of a registry, fed by the worker that owns it.
type Transfer struct {
	r *Registry
	// Store measures the worker's waits for the target store.
	Store waitmeter.Meter

	// Guarded by r.mu. Have+Sent <= Total once Total is known.
	d       Detail
	meter   meter
	hasRate bool    // enough data has arrived for a first sample
	sources []meter // as d.Sources
	partial int64   // bytes received that d.Sent does not count yet
}

// Begin adds a transfer, replacing any with the same key.
func (r *Registry) Begin(k Key) *Transfer {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.clock.Now()
	t := &Transfer{r: r, d: Detail{Key: k, Started: now, Moved: now}, meter: meter{since: now}}
	r.table[k] = t
	r.wake()
	return t
}

// wake notifies the watchers. r.mu is held.
func (r *Registry) wake() {
	close(r.moved)
	r.moved = make(chan struct{})
}

// End removes the transfer.
func (t *Transfer) End() {
	t.r.mu.Lock()
	defer t.r.mu.Unlock()
	if t.r.table[t.d.Key] == t {
		delete(t.r.table, t.d.Key)
	}
	t.r.wake()
}

// Set records the transfer's progress.
func (t *Transfer) Set(p Report) {
	t.r.mu.Lock()
	defer t.r.mu.Unlock()
	now := t.r.clock.Now()
	d := &t.d
	arrived := p.Sent > d.Sent
	if arrived {
		t.arrive(now)
		t.partial = max(0, t.partial-(p.Sent-d.Sent))
	}
	d.Total = max(d.Total, p.Total)
	d.Have = max(d.Have, p.Have)
	d.Sent = max(d.Sent, p.Sent)
	d.Retries = max(d.Retries, p.Retries)
	d.Wasted = max(d.Wasted, p.Wasted)
	d.Sources = p.Sources
	d.Deltas = p.Deltas
	d.Saved = max(d.Saved, p.Saved)
	if p.Source != "" {
		d.Source = p.Source
	}
	for i, s := range p.Sources {
		if i == len(t.sources) {
			t.sources = append(t.sources, meter{since: now})
		}
		t.sources[i] = t.sources[i].at(now, s.Bytes)
	}
	if arrived || t.hasRate {
		t.measure(now)
	}
}

// Received counts bytes as they arrive. Set counts whole frames, which on a slow link come in bursts far apart.
func (t *Transfer) Received(bytes int) {
	t.r.mu.Lock()
	defer t.r.mu.Unlock()
	t.arrive(t.r.clock.Now())
	t.partial = t.partial + int64(bytes)
	t.measure(t.d.Moved)
}

// A transfer begins with its manifest and with round trips, which say nothing about its rate. The first sample therefore
// needs firstSampleBytes and firstSampleTime, or fastSampleBytes.
const (
	firstSampleTime  = time.Second
	firstSampleBytes = 32 << 10
	fastSampleBytes  = 1 << 20
)

// arrive records that bytes are about to be counted. A pause before the first frame restarts the first sample. t.r.mu is held.
func (t *Transfer) arrive(now time.Time) {
	if !t.hasRate && t.d.Sent == 0 && now.Sub(t.d.Moved) > firstSampleTime {
		t.meter = meter{since: now, measured: t.partial}
	}
	t.d.Moved = now
}

// measure updates the rate; t.r.mu is held.
func (t *Transfer) measure(now time.Time) {
	bytes, took := t.d.Sent+t.partial-t.meter.measured, now.Sub(t.meter.since)
	enough := bytes >= fastSampleBytes && took >= sample || bytes >= firstSampleBytes && took >= firstSampleTime
	t.hasRate = t.hasRate || enough
	if !t.hasRate {
		return
	}
	if m := t.meter.at(now, t.d.Sent+t.partial); m != t.meter {
		t.meter = m
		t.r.wake()
	}
}

// detail is the transfer at a moment; t.r.mu is held.
func (t *Transfer) detail(now time.Time) Detail {
	d := t.d
	d.Store = t.Store.Read()
	d.At, d.Rate = now, t.meter.seen(now, d.Sent+t.partial)
	if !t.hasRate || now.Sub(d.Moved) > rateTimeout {
		d.Rate = 0
	}
	d.Sources = slices.Clone(d.Sources)
	if len(d.Sources) == 0 && d.Source != "" {
		d.Sources = []Source{{Name: d.Source, Bytes: d.Sent, Rate: d.Rate}}
		return d
	}
	for i := range d.Sources {
		s := &d.Sources[i]
		s.Rate = t.sources[i].seen(now, s.Bytes)
	}
	apportion(d.Rate, d.Sources)
	return d
}

// apportion scales the rates of the sources, which count whole frames, so that they add up to the transfer's.
// While no frame has arrived, it divides by open requests.
func apportion(total float64, sources []Source) {
	var rates, requests float64
	for _, s := range sources {
		rates = rates + s.Rate
		requests = requests + float64(s.InFlight)
	}
	for i := range sources {
		if s := &sources[i]; rates > 0 {
			s.Rate *= total / rates
		} else if requests > 0 {
			s.Rate = total * float64(s.InFlight) / requests
		}
	}
}

// Detail returns the transfer as it is now.
func (t *Transfer) Detail() Detail {
	t.r.mu.Lock()
	defer t.r.mu.Unlock()
	return t.detail(t.r.clock.Now())
}

// All returns every transfer, ordered by key, and a channel that is closed at the next change.
func (r *Registry) All() ([]Detail, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([]Detail, 0, len(r.table))
	now := r.clock.Now()
	for _, t := range r.table {
		out = append(out, t.detail(now))
	}
	slices.SortFunc(out, func(a, b Detail) int {
		return cmp.Or(cmp.Compare(a.Disk, b.Disk), cmp.Compare(a.Slot, b.Slot))
	})
	return out, r.moved
}

// Live returns the progress of all transfers and imports, and the waits, as other nodes receive it.
func (r *Registry) Live() []peer.Live {
	all, _ := r.All()
	out := make([]peer.Live, 0, len(all))
	for _, d := range all {
		l := peer.Live{
			Disk:    gallery.DiskID(d.Disk),
			Slot:    d.Slot,
			Source:  d.Source,
			Total:   d.Total,
			Have:    d.Have,
			Sent:    d.Sent,
			Rate:    d.Rate,
			Started: d.Started.Unix(),
			Still:   d.sourceWait().Seconds(),
			Retries: d.Retries,
			Wasted:  d.Wasted,
			Deltas:  d.Deltas,
			Saved:   d.Saved,
		}

		for _, s := range d.Sources {
			l.Sources = append(l.Sources, peer.LiveSource{
				Name:     s.Name,
				Bytes:    s.Bytes,
				Rate:     s.Rate,
				InFlight: s.InFlight,
				Failed:   s.Failed,
			})
		}
		if d.Store.Mostly {
			l.Note = NoteSlowStore
		}
		if d.Store.Mostly && d.At.Sub(d.Moved) > sourceStallTime && d.sourceWait() <= sourceStallTime {
			l.Step = StepStore
		}
		if eta, ok := d.ETA(); ok {
			l.ETA = eta.Seconds()
		}
		out = append(out, l)
	}

	return slices.Concat(out, r.liveImports(), r.liveWaits())
}
