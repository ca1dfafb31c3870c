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

	"loggia/internal/backoff"
	"loggia/internal/steady"
)

// A failed source is retried with exponential backoff, starting at backoffBase. After maxFailures consecutive failures it
// is excluded, but only for exclusionTime, because its node may be restarting. If no other source is left, the run fails
// and the caller retries later with new sources.
const (
	backoffBase   = 250 * time.Millisecond
	maxFailures   = 4
	exclusionTime = 15 * time.Second
	maxLostRaces  = 3 // consecutive requests that another source finished first
)

// sourceState is a Source with its failures and measurements in this run.
type sourceState struct {
	Source
	key      string
	peer     *peer // nil for a complete source
	speed    *speed
	load     linkLoad
	linkCost atomic.Uint32 // as of the last refresh; 0: not configured

	upstream atomic.Bool // this region is outside the core of a large swarm, and downloads from this source

	// Guarded by sourceSet.mu.
	failures      int  // consecutive; concurrent failures count once
	lostRaces     int  // consecutive requests that another source finished first
	dropped       bool // excluded for the rest of the run
	excludedUntil time.Time
	gone          bool // missing from the last refresh; the dispatcher sets it, and so may read it without the lock
	err           error
	retryAt       time.Time // end of the backoff

	// Owned by the dispatcher.
	inFlight int
	ended    bool // at least one request to it has ended

	// Of its last successful request with at least minSampleBytes. Also owned by the dispatcher.
	lastBytes int64
	lastAge   time.Duration
}

// sourceSet tracks which sources are usable. It is safe for concurrent use.
type sourceSet struct {
	speeds *Speeds
	clock  steady.Source

	mu   sync.Mutex
	all  []*sourceState                           // guarded by mu; entries are never removed
	diff map[*sourceState]context.CancelCauseFunc // guarded by mu; cancels the manifest diff's request to each source
}

func (p *sourceSet) now() time.Time { return p.clock.Now() }

// maxSources limits the sources over the whole life of a run.
const maxSources = 1024

func keyOf(s Source) string {
	if k, ok := s.(Keyed); ok {
		return k.Key()
	}
	return s.Name()
}

func linkCostOf(s Source) uint32 {
	if d, ok := s.(Distant); ok {
		return d.Distance()
	}
	return 0
}

// refresh updates the set from the current list of sources, and returns the sources that are new. Those that are no
// longer listed are marked as gone. A source is identified by its key and by whether it is a peer or complete.
func (p *sourceSet) refresh(sources []Source) (added []*sourceState) {
	p.mu.Lock()
	defer p.mu.Unlock()

	listed := map[*sourceState]bool{}
	order := map[*sourceState]int{}
	p.all = slices.Clone(p.all) // callers of list may still be reading the old slice
	for i, s := range sources {
		m, partial := s.(Member)
		old := p.find(s, partial, listed)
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
			listed[old] = true
			order[old] = i
			old.gone = false
			old.linkCost.Store(linkCostOf(s))
		}
	}

	for _, s := range p.all {
		s.gone = !listed[s]
	}
	for s, cancel := range p.diff {
		if p.removedLocked(s) {
			cancel(errGone)
		}
	}

	slices.SortStableFunc(p.all, func(a, b *sourceState) int { return cmp.Compare(order[a], order[b]) })
	return added
}

// find returns the existing state of s, or nil. It skips the states in except, which earlier sources with the same key
// have taken. p.mu is held.
func (p *sourceSet) find(s Source, partial bool, except map[*sourceState]bool) *sourceState {
	key := keyOf(s)
	for _, old := range p.all {
		if old.key == key && (old.peer != nil) == partial && !except[old] {
			return old
		}
	}
	return nil
}

// list returns all sources, including unusable ones. The current ones are in the order of the last refresh.
func (p *sourceSet) list() []*sourceState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.all[:len(p.all):len(p.all)]
}

// complete returns the usable complete sources.
func (p *sourceSet) complete() (out []*sourceState) {
	for _, s := range p.list() {
		if s.peer == nil && p.usable(s) {
			out = append(out, s)
		}
	}
	return out
}

// hasAlternative reports whether s and another complete source both have no recent failure. A source that is only slow
// therefore gets its full timeout at the second attempt.
func (p *sourceSet) hasAlternative(s *sourceState) bool {
	sound := func(o *sourceState) bool { return !o.speed.hasRecentFailure(p.now()) }
	return sound(s) && slices.ContainsFunc(p.complete(), func(o *sourceState) bool { return o != s && sound(o) })
}

// failureCount returns the source's consecutive failures. Read it before a request and pass it to failed, so that
// concurrent requests that fail together count once.
func (p *sourceSet) failureCount(s *sourceState) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return s.failures
}

// succeeded resets the source's failure counts.
func (p *sourceSet) succeeded(s *sourceState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.failures = 0
	s.lostRaces = 0
}

// failed records a failed request and returns the backoff delay. before is the failure count from before the request,
// and progressed reports whether it delivered any data. A source that sent corrupt data is dropped immediately.
func (p *sourceSet) failed(s *sourceState, before int, progressed bool, err error) (delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var busy *Busy
	if errors.As(err, &busy) {
		s.failures = min(s.failures, maxFailures-1) // a busy source is alive
		delay = min(max(busy.After, backoffBase/4), 10*time.Second)
		s.retryAt = p.now().Add(delay)
		return delay
	}
	s.recordError(err)
	s.speed.failed(p.now())
	switch {
	case errors.Is(err, ErrCorrupt):
		s.dropped = true
	case progressed:
		s.failures = 1
	case s.failures == before:
		s.failures++
	}
	delay = backoff.Policy{Base: backoffBase, Max: backoffBase << maxFailures}.Ceiling(s.failures - 1)
	s.retryAt = p.now().Add(delay)
	if s.failures >= maxFailures {
		s.excludedUntil = p.now().Add(exclusionTime)
	}
	return delay
}

// recordError stores the source's last error, but never overwrites ErrCorrupt. sourceSet.mu is held.
func (s *sourceState) recordError(err error) {
	if !errors.Is(s.err, ErrCorrupt) {
		s.err = fmt.Errorf("%s: %w", s.Name(), err)
	}
}

// resetFailures forgets a peer's failures when it starts a new run, unless it has sent corrupt data.
func (p *sourceSet) resetFailures(s *sourceState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !errors.Is(s.err, ErrCorrupt) {
		s.failures = 0
		s.lostRaces = 0
		s.dropped = false
		s.excludedUntil = time.Time{}
		s.retryAt = time.Time{}
	}
}

// worthWaitingFor reports whether the run should wait for s to recover. A source that has reached maxFailures is tried
// again after exclusionTime, but the run fails instead of waiting for that.
func (p *sourceSet) worthWaitingFor(s *sourceState) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return s.failures < maxFailures
}

// usableLocked is usable with p.mu held.
func (p *sourceSet) usableLocked(s *sourceState) bool {
	return !s.dropped && !s.gone && (s.excludedUntil.IsZero() || !p.now().Before(s.excludedUntil))
}

// overtaken records that another source delivered a request's pieces first. The last complete source is never dropped for
// this, because faster peers may not have every piece.
func (p *sourceSet) overtaken(s *sourceState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.recordError(errSlow)
	s.lostRaces++
	if s.lostRaces >= maxLostRaces && !p.isLastComplete(s) {
		s.dropped = true
	}
}

// isLastComplete reports whether s is a complete source and no other complete source is usable. p.mu is held.
func (p *sourceSet) isLastComplete(s *sourceState) bool {
	return s.peer == nil && !slices.ContainsFunc(p.all, func(o *sourceState) bool { return o != s && o.peer == nil && p.usableLocked(o) })
}

// usable reports whether s is neither dropped, gone nor excluded. It may be backing off.
func (p *sourceSet) usable(s *sourceState) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.usableLocked(s)
}

// ready reports whether s is usable and not backing off.
func (p *sourceSet) ready(s *sourceState) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.usableLocked(s) && !p.now().Before(s.retryAt)
}

// removed reports whether s is gone and no current source has its key. A peer that has become a complete source is the
// same node, and so is not removed.
func (p *sourceSet) removed(s *sourceState) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.removedLocked(s)
}

// contextFor returns a context that is canceled with errGone when s is removed. It supports one request per source at a
// time, which is what the manifest diff needs.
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

// removedLocked is removed with p.mu held.
func (p *sourceSet) removedLocked(s *sourceState) bool {
	return s.gone && !slices.ContainsFunc(p.all, func(o *sourceState) bool { return o.key == s.key && !o.gone })
}

// fault returns why the source was dropped or excluded, or "" if it was not.
func (p *sourceSet) fault(s *sourceState) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.gone || p.usableLocked(s) || s.err == nil {
		return ""
	}
	return s.err.Error()
}

// noSourceError returns ErrNoSource, joined with the last error of each source.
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
