package monitor

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/retry"
	"loggia/internal/backoff"
	"loggia/internal/failure"
)

const (
	// The bounds of a probe's size. After a refusal, it has the size of the refused object, because a quota may have
	// room for small objects only.
	minWriteProbe = 1 << 10
	MaxWriteProbe = 8 << 20
	minWriteRate  = 128 << 10 // bytes per second; extends the timeout of a probe
)

func writeLimitOf(err error, failing time.Duration) (Cause, bool) {
	cause := causeOf(err)
	switch {
	case cause == NoSpace:
		return cause, true
	case cause == Denied:
		return cause, failing >= briefLimit
	case errors.Is(err, blobstore.ErrThrottled):
		return cause, failing >= throttleLimit
	}
	return cause, failing >= writeLimit
}

// WriteError returns the error that writers get while writes have this fault. It is not retried. It matches
// blobstore.ErrFull only if the store lacks space, and otherwise blobstore.ErrReadOnly.
func (f *Fault) WriteError() error { return writeError{f} }

type writeError struct{ *Fault }

func (e writeError) Error() string {
	if e.Cause == Silent {
		return "reads work, but writes get " + e.Err.Error() + "; check whether the store's pool is full"
	}
	return "reads work, but writes fail: " + failure.Detailed(e.Err)
}

// Explains implements failure.Explainer.
func (writeError) Explains() bool { return true }

func (e writeError) Unwrap() []error {
	switch e.Cause {
	case NoSpace:
		return []error{blobstore.ErrFull}
	case Denied:
		return []error{blobstore.ErrReadOnly, blobstore.ErrForbidden}
	}
	return []error{blobstore.ErrReadOnly, blobstore.ErrUnavailable}
}

// SuspectWrites makes the Monitor repeat a write that has failed, here or on another node.
func (m *Monitor) SuspectWrites(r Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writes.suspect(Request{Size: r.Size})
}

// CheckWrites probes until a write succeeds or writes have a fault. It fails if the store cannot be read either. It must
// return before Run is called.
func (m *Monitor) CheckWrites(ctx context.Context) error {
	m.SuspectWrites(Request{})
	for {
		pause, err := m.step(ctx, &m.writes)
		if err == nil || m.Verdict().Writes != nil {
			return nil
		}
		if errors.As(err, new(outage)) || backoff.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// Put implements blobstore.Store.
func (m *Monitor) Put(ctx context.Context, key string, data []byte) error {
	return m.write(ctx, key, len(data), func(ctx context.Context) error { return m.Store.Put(ctx, key, data) })
}

// Copy implements blobstore.Copier.
func (m *Monitor) Copy(ctx context.Context, from, to string) error {
	return m.write(ctx, to, 0, func(ctx context.Context) error { return blobstore.Copy(ctx, m.Store, from, to) })
}

// write runs call, and starts the probes if it fails or is slow. It fails at once if writes are known to hang. After any
// other fault call still runs, because a quota may have room for the small objects of a GC run.
func (m *Monitor) write(parent context.Context, key string, size int, call func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	m.mu.Lock()
	if f := m.writes.fault; f != nil && f.Cause == Silent {
		m.mu.Unlock()
		return f.WriteError()
	}
	m.pending[ctx] = cancel
	m.mu.Unlock()

	began := time.Now()
	slow := time.AfterFunc(slowWrite, func() { m.SuspectWrites(Request{}) })
	err := call(ctx)
	slow.Stop()

	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.pending, ctx)
	// A failed copy may be the fault of its source.
	imageData := size > 0 && !m.isMetadata(key)
	if err == nil && imageData {
		m.wrote(size)
	}
	if err == nil || parent.Err() != nil {
		return err
	}

	var repeat Request
	lasting := imageData && m.writes.fault == nil && m.refused.add(began, size, err)
	if cause := causeOf(err); lasting || cause == NoSpace || cause == Denied {
		repeat.Size = min(size, MaxWriteProbe)
	}
	m.writes.suspect(repeat)
	if lasting {
		m.writes.heldUntil = time.Now().Add(maxWritePause)
		m.setFault(&m.writes, &Fault{causeOf(err), err, repeat})
	}
	switch {
	case m.writes.fault != nil:
		return m.writes.fault.WriteError()
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	return err
}

// wrote records a write of image data. It restarts the clocks of the failures that were not far larger. m.mu is held.
func (m *Monitor) wrote(size int) {
	if size >= m.refused.size/2 {
		m.refused = refusals{}
	}
	if b := &m.writes; b.fault == nil && !b.failingSince.IsZero() && size >= b.request.Size/2 {
		b.failingSince = time.Now()
	}
}

// refusals is a series of failed writes of image data. A good probe does not end it, so it detects a store that passes the
// probes and still takes no images, as one with a nearly full drive does. The zero value is no series.
type refusals struct {
	first, last time.Time
	size        int // of the smallest refused object
}

// add records a failed write, and reports whether the series has lasted too long.
func (r *refusals) add(began time.Time, size int, err error) bool {
	if began.Sub(r.last) > throttleLimit { // longer than any pause between retries
		*r = refusals{first: time.Now(), size: size}
	}
	r.last, r.size = time.Now(), min(r.size, size)
	_, exceeded := writeLimitOf(err, began.Sub(r.first))
	return exceeded && began.Sub(r.first) >= refusalLimit
}

// outage is the error of a write probe in a store that cannot be read either. It says nothing about writes.
type outage struct{ error }

func (o outage) Unwrap() error { return o.error }

// probeWrites first reads the identity. It retries that, so that stray errors of reads do not hide a fault of writes.
func (m *Monitor) probeWrites(ctx context.Context, r Request) error {
	retries := retry.Default().Brief()
	if _, err := m.tryRead(ctx, m.o.IdentityKey, retries); blamesStore(err) {
		return outage{err}
	}
	data := make([]byte, min(max(r.Size, minWriteProbe), MaxWriteProbe))
	_, _ = rand.Read(data) // a store that compresses would need no space for zeros
	return m.within(ctx, writeLimit+time.Duration(len(data)/minWriteRate)*time.Second, func(ctx context.Context) error {
		if err := m.Store.Put(ctx, m.o.ProbeKey, data); err != nil {
			return err
		}
		// A service that allows one write per second to an object may throttle the delete. The next probe reuses the key.
		if err := retry.New(m.Store, retries).Delete(ctx, m.o.ProbeKey); !errors.Is(err, blobstore.ErrThrottled) {
			return err
		}
		return nil
	})
}
