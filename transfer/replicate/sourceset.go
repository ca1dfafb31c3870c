package replicate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A source that fails rests for restBase, then twice as long, and so on; after endurance failures in a
// row, some seconds in which a connection may come back, it is none for a while: a process may begin anew. Where nobody else is left the copy ends then, and
// whoever runs it begins again later, with new sources.
const (
	backoffBase   = 250 * time.Millisecond
	maxFailures   = 4
	exclusionTime = 15 * time.Second
	maxLostRaces  = 3 // flights in a row that others overtook
)

// sourceState is a source and what became of it.
type sourceState struct {
	Source
	key   string
	peer  *peer // nil: it holds the whole disk
	speed *speed
	far   atomic.Uint32 // its distance, as it was last said; 0: nothing is

	upstream atomic.Bool // this region is outside the core of a large swarm, and downloads from it

	// Guarded by places.mu.
	failures int       // in a row; what several flights see at once counts once
	lostRace int       // in a row
	dropped  bool      // for good
	out      time.Time // before which it is dropped
	gone     bool      // it is no source any more, for no fault of its own; the dispatcher sets it, and reads it freely
	err      error
	rest     time.Time // before which it is not asked

	// Of the dispatcher.
	inFlight int
	ended    bool // some flight did
}

// sourceSet keeps which sources are good. It is safe for use by many goroutines.
type sourceSet struct {
	speeds *Speeds
	now    func() time.Time

	mu   sync.Mutex
	all  []*sourceState                           // guarded by mu; they are never removed
	diff map[*sourceState]context.CancelCauseFunc // guarded by mu; of the survey's request to each
}

// maxSources bounds the sources of a run, over its whole life.
const maxSources = 1024

func keyOf(s Source) string {
	if k, ok := s.(Keyed); ok {
		return k.Key()
	}
	return s.Name()
}

func distanceOf(s Source) uint32 {
	if d, ok := s.(Distant); ok {
		return d.Distance()
	}
	return 0
}

// refresh makes the sources be these. It returns those that are new. known tells the same sources apart
// only by their keys, and by whether they are whole.
func (p *sourceSet) refresh(sources []Source) (added []*sourceState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	there, order := map[*sourceState]bool{}, map[*sourceState]int{}
	p.all = slices.Clone(p.all) // who has the old list reads it yet
	for i, s := range sources {
		m, partial := s.(Member)
		old := p.find(s, partial, there)
		if old == nil && len(p.all) < maxSources {
			old = &sourceState{Source: s, key: keyOf(s)}
			old.speed = p.speeds.of(old.key)
			if partial {
				old.peer = newPeer(m, p.now())
			}
			p.all = append(p.all, old)
			added = append(added, old)
		}
		if old != nil {
			there[old], order[old] = true, i
			old.gone = false
			old.far.Store(distanceOf(s))
		}
	}
	for _, s := range p.all {
		s.gone = !there[s]
	}
	for s, cancel := range p.diff {
		if p.removedLocked(s) {
			cancel(errGone)
		}
	}
	slices.SortStableFunc(p.all, func(a, b *sourceState) int { return cmp.Compare(order[a], order[b]) })
	return added
}

// find returns the place of a source that is known. p.mu is held.
func (p *sourceSet) find(s Source, partial bool, but map[*sourceState]bool) *sourceState {
	key := keyOf(s)
	for _, old := range p.all {
		if old.key == key && (old.peer != nil) == partial && !but[old] {
			return old
		}
	}
	return nil
}

// list returns all places, the nearest first.
func (p *sourceSet) list() []*sourceState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.all[:len(p.all):len(p.all)]
}

// complete returns the good places that hold the whole disk.
func (p *sourceSet) complete() (out []*sourceState) {
	for _, s := range p.list() {
		if s.peer == nil && p.good(s) {
			out = append(out, s)
		}
	}
	return out
}

// mark is what failed is told of the begin of a request.
func (p *sourceSet) mark(s *sourceState) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return s.failures
}

// succeeded counts a request that ended without an error.
func (p *sourceSet) succeeded(s *sourceState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.failures, s.lostRace = 0, 0
}

// failed counts a request that began at mark; came says whether it brought something all the same.
// A source that lies is dropped at once. It returns how long to leave the source alone.
func (p *sourceSet) failed(s *sourceState, mark int, progressed bool, err error) (rest time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var busy *Busy
	if errors.As(err, &busy) {
		s.failures = min(s.failures, maxFailures-1) // it is there
		rest = min(max(busy.After, backoffBase/4), 10*time.Second)
		s.rest = p.now().Add(rest)
		return rest
	}
	s.recordError(err)
	s.speed.failed(p.now())
	switch {
	case errors.Is(err, ErrCorrupt):
		s.dropped = true
	case progressed:
		s.failures = 1
	case s.failures == mark:
		s.failures++
	}
	rest = backoffBase << min(max(0, s.failures-1), maxFailures)
	s.rest = p.now().Add(rest)
	if s.failures >= maxFailures {
		s.out = p.now().Add(exclusionTime)
	}
	return rest
}

// recordError notes what a source failed with last; a lie is never forgotten. places.mu is held.
func (s *sourceState) recordError(err error) {
	if !errors.Is(s.err, ErrCorrupt) {
		s.err = fmt.Errorf("%s: %w", s.Name(), err)
	}
}

// resetFailures takes a member up that makes another copy now: how the last one ended says nothing of it.
func (p *sourceSet) resetFailures(s *sourceState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !errors.Is(s.err, ErrCorrupt) {
		s.failures, s.lostRace, s.dropped, s.out, s.rest = 0, 0, false, time.Time{}, time.Time{}
	}
}

// trusted says whether a source may be waited for. One that failed too often is asked again later, but nothing else waits for that.
func (p *sourceSet) trusted(s *sourceState) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return s.failures < maxFailures
}

// usable says whether a source is none that was dropped or is gone. p.mu is held.
func (p *sourceSet) usable(s *sourceState) bool {
	return !s.dropped && !s.gone && (s.out.IsZero() || !p.now().Before(s.out))
}

// overtaken counts a flight that another source was faster with. The last whole holder is never dropped for that: members are
// faster with what they have, and have not everything.
func (p *sourceSet) overtaken(s *sourceState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.recordError(errSlow)
	if s.lostRace++; s.lostRace >= maxLostRaces && !p.last(s) {
		s.dropped = true
	}
}

// last says whether no other place that is good holds the whole disk. p.mu is held.
func (p *sourceSet) last(s *sourceState) bool {
	return s.peer == nil && !slices.ContainsFunc(p.all, func(o *sourceState) bool { return o != s && o.peer == nil && p.usable(o) })
}

// good says whether the source may be asked, now or later.
func (p *sourceSet) good(s *sourceState) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.usable(s)
}

// ready says whether the source may be asked now.
func (p *sourceSet) ready(s *sourceState) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.usable(s) && !p.now().Before(s.rest)
}

// removed says whether the source is none any more, and is not known under another face: a member that is whole by now is
// still the same node.
func (p *sourceSet) removed(s *sourceState) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.removedLocked(s)
}

// contextFor returns a context that ends with errGone when the source is away. It is for the survey, which asks a source one thing at a time.
func (p *sourceSet) contextFor(ctx context.Context, s *sourceState) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.removedLocked(s) {
		cancel(errGone)
	}
	if p.diff == nil {
		p.diff = map[*sourceState]context.CancelCauseFunc{}
	}
	p.diff[s] = cancel
	return ctx, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.diff, s)
		cancel(nil)
	}
}

// removedLocked is away; p.mu is held.
func (p *sourceSet) removedLocked(s *sourceState) bool {
	return s.gone && !slices.ContainsFunc(p.all, func(o *sourceState) bool { return o.key == s.key && !o.gone })
}

// fault says why the source was dropped; empty: it was not.
func (p *sourceSet) fault(s *sourceState) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.gone || p.usable(s) || s.err == nil {
		return ""
	}
	return s.err.Error()
}

// noSourceError is the error for want of a source: ErrNoSource and what each source failed with.
func (p *sourceSet) noSourceError(what string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	var errs []error
	for _, s := range p.all {
		if s.err != nil {
			errs = append(errs, s.err)
		}
	}
	if len(errs) == 0 {
		return fmt.Errorf("%w: %s", ErrNoSource, what)
	}
	return fmt.Errorf("%w: %s: %w", ErrNoSource, what, errors.Join(errs...))
}
