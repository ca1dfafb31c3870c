package probe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/google/uuid"

	"loggia/blobstore"
	"loggia/blobstore/compose"
	"loggia/blobstore/retry"
	"loggia/internal/backoff"
)

// Options configures a probe.
type Options struct {
	Now func() time.Time // the local clock, for measuring skew; nil means time.Now
	ID  string           // makes the probe's keys unique; empty means a new UUID

	// Previous is the result of an earlier successful probe of the same store, or nil. With it, a store that is
	// full passes, so that reads and deletes go on.
	Previous *Abilities
	// ReadOnly skips the tests that write, and takes their results from Previous, which must be set.
	ReadOnly bool

	Retry *retry.Options // nil means retry.Default
}

// cleanupTimeout limits the deletion of the probe's objects after a cancellation.
const cleanupTimeout = 30 * time.Second

// Probe tests s with temporary objects, which it deletes afterwards. s must not be decorated: Probe adds the
// retries. If the error wraps ErrUnfit, the returned abilities are still valid. Other errors mean that the probe could
// not be completed.
func Probe(ctx context.Context, s blobstore.Store, o Options) (a Abilities, err error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.ID == "" {
		o.ID = uuid.NewString()
	}
	if o.ReadOnly && o.Previous == nil {
		return a, errors.New("probe: ReadOnly needs the previous results")
	}

	p := newProber(s, o)
	p.found = Abilities{Checksum: blobstore.ChecksumNone, ProbedAt: o.Now().UTC()}
	defer func() {
		err = errors.Join(err, p.clean(ctx))
	}()

	for _, step := range []struct {
		name   string
		writes bool
		try    func(context.Context) error
	}{
		{"clock", false, p.clock}, // first, because a wrong clock makes all other requests fail
		{"expiry rules", false, p.expiry},
		{"settings", false, p.settings},
		{"write and read", true, p.readAfterWrite},
		{"ranges", false, p.ranges},
		{"overwrite", true, p.overwrite},
		{"list", false, p.list},
		{"clock of objects", true, p.clockOfObjects},
		{"conditional put", true, p.conditionalPut},
		{"checksums", true, p.checksums},
		{"copy", true, p.copy},
		{"links", false, p.links},
		{"capacity", false, p.capacity},
		{"delete", true, p.delete},
	} {
		err := blobstore.ErrFull
		if !step.writes || !o.ReadOnly {
			err = step.try(ctx)
		}
		if errors.Is(err, blobstore.ErrFull) && o.Previous != nil {
			p.inherit(*o.Previous)
			break
		}
		if err != nil {
			return p.found, fmt.Errorf("probe %s: %w", step.name, err)
		}
		if p.found.skew() > SkewRefuse {
			break
		}
	}

	return p.found, p.found.check()
}

type prober struct {
	s       blobstore.Store // with retries
	bare    blobstore.Store // for the optional interfaces, whose calls need retries or trials
	retries retry.Options
	// trials are the retries of a request that a store need not support. Some stores reject those with a server error.
	trials retry.Options

	now    func() time.Time
	prefix string
	keys   []string // to delete afterwards
	found  Abilities
}

func newProber(s blobstore.Store, o Options) *prober {
	retries := retry.Default()
	if o.Retry != nil {
		retries = *o.Retry
	}
	trials := retry.Options{
		Throttled:   retries.Throttled,
		Unavailable: retries.Brief().Unavailable,
		Random:      retries.Random,
		Observe:     retries.Observe,
	}
	return &prober{
		s:       compose.Direct(s, retries),
		bare:    s,
		retries: retries,
		trials:  trials,
		now:     o.Now,
		prefix:  "probe-" + o.ID + "/",
	}
}

// key returns a key for a test object, and registers it for deletion.
func (p *prober) key(name string) string {
	key := p.prefix + name
	p.keys = append(p.keys, key)
	return key
}

// data is long enough to have a range in its middle, and differs between probes.
func (p *prober) data() []byte { return bytes.Repeat([]byte(p.prefix), 100) }

// clean deletes the test objects, even if parent is canceled.
func (p *prober) clean(parent context.Context) error {
	ctx, cancel := context.WithCancel(context.WithoutCancel(parent))
	defer cancel()
	stop := context.AfterFunc(parent, func() {
		_ = backoff.Sleep(ctx, cleanupTimeout)
		cancel()
	})
	defer stop()
	var errs []error
	for _, key := range p.keys {
		err := p.trials.Do(ctx, "delete", key, func() error { return p.bare.Delete(ctx, key) })
		if err != nil {
			errs = append(errs, fmt.Errorf("clean up after the probe: %w", err))
		}
		if ctx.Err() != nil || errors.Is(err, blobstore.ErrUnavailable) {
			break
		}
	}
	return errors.Join(errs...)
}

func (p *prober) clock(ctx context.Context) error {
	c, ok := p.bare.(blobstore.Clock)
	if !ok {
		return nil
	}
	return p.retries.Do(ctx, "time", "", func() error {
		before := p.now()
		theirs, err := c.Time(ctx)
		if err == nil {
			p.skew(theirs, before)
		}
		return err
	})
}

// skew compares the store's time, which is in whole seconds, with the local interval in which it was requested.
func (p *prober) skew(theirs, before time.Time) {
	after := p.now()
	var d time.Duration
	switch {
	case theirs.Before(before.Add(-time.Second)):
		d = theirs.Sub(before)
	case theirs.After(after):
		d = theirs.Sub(after)
	}
	p.found.SkewMillis = d.Milliseconds()
	p.found.SkewAlarm = d.Abs() > SkewAlarm
}

// clockOfObjects measures skew from an object's modification time, for stores that do not implement Clock.
func (p *prober) clockOfObjects(ctx context.Context) error {
	if _, ok := p.bare.(blobstore.Clock); ok {
		return nil
	}
	before := p.now()
	key := p.key("clock")
	if err := p.s.Put(ctx, key, p.data()); err != nil {
		return err
	}
	info, err := p.s.Stat(ctx, key)
	if err != nil {
		return err
	}
	p.skew(info.Modified, before)
	return nil
}

func (p *prober) expiry(ctx context.Context) error {
	e, ok := p.bare.(blobstore.Expirer)
	if !ok {
		return nil
	}
	err := p.retries.Do(ctx, "lifecycle", "", func() (err error) {
		p.found.ExpiryRules, err = e.ExpiryRules(ctx)
		return err
	})
	if errors.Is(err, blobstore.ErrForbidden) || errors.Is(err, errors.ErrUnsupported) {
		return nil // the settings step warns about it
	}
	return err
}

func (p *prober) settings(ctx context.Context) error {
	if advisor, ok := p.bare.(blobstore.Advisor); ok {
		p.found.Warnings = advisor.Warnings(ctx)
	}
	return ctx.Err()
}

// inherit copies, from an earlier probe, the results whose tests need a write.
func (p *prober) inherit(a Abilities) {
	a.SkewMillis = p.found.SkewMillis
	a.SkewAlarm = p.found.SkewAlarm
	a.ProbedAt = p.found.ProbedAt
	a.ExpiryRules = p.found.ExpiryRules
	a.Warnings = p.found.Warnings
	a.Full = true
	p.found = a
}

// read returns the bytes of a range, or nil if the store corrupts them or reports them missing.
func (p *prober) read(ctx context.Context, key string, off, n int64) ([]byte, error) {
	r, err := p.s.Get(ctx, key, off, n)
	if err == nil {
		var data []byte
		data, err = io.ReadAll(r)
		if err = errors.Join(err, r.Close()); err == nil {
			return data, nil
		}
	}
	for _, unable := range []error{blobstore.ErrNotFound, blobstore.ErrRange, blobstore.ErrDamaged} {
		if errors.Is(err, unable) {
			return nil, nil
		}
	}
	return nil, err
}

func (p *prober) readAfterWrite(ctx context.Context) error {
	key := p.key("object")
	if err := p.s.Put(ctx, key, p.data()); err != nil {
		return err
	}
	got, err := p.read(ctx, key, 0, -1)
	p.found.ReadAfterWrite = bytes.Equal(got, p.data())
	return err
}

func (p *prober) ranges(ctx context.Context) error {
	got, err := p.read(ctx, p.prefix+"object", 10, 20)
	if err != nil {
		return err
	}
	rest, err := p.read(ctx, p.prefix+"object", 10, -1)
	p.found.Range = bytes.Equal(got, p.data()[10:30]) && bytes.Equal(rest, p.data()[10:])
	return err
}

func (p *prober) overwrite(ctx context.Context) error {
	err := p.s.Put(ctx, p.prefix+"object", p.data())
	if errors.Is(err, blobstore.ErrForbidden) {
		return nil // an object lock, or a policy that only allows new objects
	}
	if err != nil {
		return err
	}
	got, err := p.read(ctx, p.prefix+"object", 0, -1)
	p.found.Overwrite = bytes.Equal(got, p.data())
	return err
}

func (p *prober) list(ctx context.Context) error {
	return p.s.List(ctx, p.prefix, "", func(i blobstore.Info) error {
		p.found.ListAfterWrite = p.found.ListAfterWrite || i.Key == p.prefix+"object" && i.Size == int64(len(p.data()))
		return nil
	})
}

func (p *prober) capacity(ctx context.Context) error {
	c, err := p.s.Capacity(ctx)
	p.found.Capacity = c.Known
	return err
}

func (p *prober) delete(ctx context.Context) error {
	err := p.s.Delete(ctx, p.prefix+"object")
	if errors.Is(err, blobstore.ErrForbidden) {
		return nil
	}
	if err != nil {
		return err
	}
	got, err := p.read(ctx, p.prefix+"object", 0, -1)
	p.found.Delete = got == nil
	return err
}
