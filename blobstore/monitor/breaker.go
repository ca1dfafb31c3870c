package monitor

import (
	"context"
	"errors"
	"time"

	"loggia/internal/backoff"
)

// breaker is the circuit breaker of either reads or writes. It is ok without a request, suspect with one, and failed
// with a fault too. Monitor.mu guards it.
type breaker struct {
	wake  chan struct{}
	probe func(context.Context, Request) error
	// limit returns the cause that a probe's error has after probes have failed for some time, and whether that is too long.
	limit    func(err error, failing time.Duration) (cause Cause, exceeded bool)
	minPause time.Duration

	request      *Request  // what the probes repeat
	failingSince time.Time // the start of the first probe that failed; zero if none has
	fault        *Fault
	heldUntil    time.Time // a fault that no probe has shown lasts until then, whatever the probes say
}

// suspect starts the probes. While they fail, they keep repeating the same object, and the largest write.
func (b *breaker) suspect(r Request) {
	if old := b.request; old != nil {
		if r.Object == "" || old.Object != "" && !b.failingSince.IsZero() {
			r.Object = old.Object
		}
		r.Size = max(r.Size, old.Size)
	}
	if b.request == nil || *b.request != r {
		b.request = &r
	}
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

func (m *Monitor) run(ctx context.Context, b *breaker) {
	for ctx.Err() == nil {
		select {
		case <-b.wake:
			for pause := b.minPause; pause > 0; {
				pause, _ = m.step(ctx, b)
				_ = backoff.Sleep(ctx, pause)
			}
		case <-ctx.Done():
		}
	}
}

// step sends one probe if the store is suspect, and records the result. It returns the pause before the next probe, and
// the probe's error. The pause is 0 if the store is not suspect or ctx has ended.
func (m *Monitor) step(ctx context.Context, b *breaker) (time.Duration, error) {
	m.mu.Lock()
	request := b.request
	m.mu.Unlock()
	if request == nil {
		return 0, nil
	}
	began := time.Now()
	err := b.probe(ctx, *request)
	if ctx.Err() != nil {
		return 0, context.Cause(ctx)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	switch held := time.Until(b.heldUntil); {
	case errors.As(err, new(outage)): // the reads have a breaker of their own
		m.refused = refusals{}
		if b.fault == nil {
			b.failingSince = time.Time{}
		}
	case err != nil:
		if b.failingSince.IsZero() {
			b.failingSince = began
		}
		b.heldUntil = time.Time{} // the probes show the fault, so they will also show its end
		if cause, exceeded := b.limit(err, time.Since(b.failingSince)); exceeded {
			m.setFault(b, &Fault{cause, err, *request})
		}
		return m.pause(b), err
	case held > 0:
		return held, nil
	default:
		if !b.failingSince.IsZero() {
			m.refused = refusals{} // a fault or an outage that has ended explains them
		}
		if b.request == request { // otherwise another request has failed meanwhile
			b.request = nil
		}
		b.failingSince = time.Time{}
		m.setFault(b, nil)
	}
	return b.minPause, err
}

func (m *Monitor) pause(b *breaker) time.Duration {
	longest := maxWritePause
	if b == &m.reads {
		longest = steadyPause
	} else if b.fault != nil && b.fault.Cause == Silent {
		longest = maxSilentPause
	}
	return min(max(time.Since(b.failingSince)/10, b.minPause), longest)
}

// setFault keeps the first error of each cause, because messages differ by request id. If writes get no response, it
// cancels those in progress. m.mu is held.
func (m *Monitor) setFault(b *breaker, f *Fault) {
	if f == b.fault || f != nil && b.fault != nil && f.Cause == b.fault.Cause {
		return
	}
	b.fault = f
	if b == &m.writes && f != nil && f.Cause == Silent {
		for _, cancel := range m.pending {
			cancel(f.WriteError())
		}
	}
	if m.o.Changed != nil {
		m.o.Changed()
	}
}
