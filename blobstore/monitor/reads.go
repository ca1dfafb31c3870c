package monitor

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/retry"
)

const (
	minReadRate = 100 << 10 // bytes per second
	// busyRate is in bytes per second. A store that delivers this much to all readers together is busy, and not faulty.
	busyRate      = 1 << 20
	readProbeSize = 512 << 10
	// readProbeTimeout applies to each object of a probe.
	readProbeTimeout = slowRead + readProbeSize*time.Second/minReadRate
	maxListed        = 1000 // objects, in the search for controls
	dataPacks        = "p"  // see kindOf
)

var errListed = errors.New("enough objects are listed")

// noRetries continues a read after a cut connection, and repeats nothing else.
var noRetries retry.Options

func readLimitOf(err error, failing time.Duration) (Cause, bool) {
	if errors.Is(err, blobstore.ErrThrottled) && failing < throttleLimit {
		return Slow, failing >= briefLimit
	}
	return causeOf(err), failing >= briefLimit
}

// SuspectReads makes the Monitor repeat a read that has failed, here or on another node.
func (m *Monitor) SuspectReads(r Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r.Object != "" {
		m.lastFailed = r.Object
	}
	m.reads.suspect(r)
}

// CheckReads probes now whether the store delivers objects like the last one whose read failed. If it does, that
// failure was the fault of the object.
func (m *Monitor) CheckReads(ctx context.Context) error {
	m.mu.Lock()
	object := m.lastFailed
	m.mu.Unlock()
	if err := m.probeReads(ctx, Request{Object: object}); !errors.Is(err, errSlowReads) {
		return err
	}
	return nil
}

type optionalKey struct{}

// Optional marks reads of objects that the caller can do without. If one fails, the probes do not repeat it. The
// object may have no control, and a store that is judged down never gets one.
func Optional(ctx context.Context) context.Context {
	return context.WithValue(ctx, optionalKey{}, true)
}

// Get implements blobstore.Store.
func (m *Monitor) Get(ctx context.Context, key string, off, n int64) (_ io.ReadCloser, err error) {
	r := &watchedRead{m: m, credit: slowRead}
	if kindOf(key) != "" && !m.isMetadata(key) && ctx.Value(optionalKey{}) == nil {
		r.object = key
	}
	began := time.Now()
	r.timer = time.AfterFunc(r.credit, r.suspect)
	r.ReadCloser, err = m.Store.Get(ctx, key, off, n)
	r.account(began, 0, err)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// watchedRead measures only the time that a read waits for the store, since its consumer may be slow.
type watchedRead struct {
	io.ReadCloser
	m      *Monitor
	object string
	credit time.Duration // how much longer it may wait
	timer  *time.Timer
}

func (r *watchedRead) Read(p []byte) (int, error) {
	began := time.Now()
	r.timer.Reset(r.credit)
	n, err := r.ReadCloser.Read(p)
	r.account(began, n, err)
	return n, err
}

func (r *watchedRead) account(began time.Time, n int, err error) {
	r.timer.Stop()
	waited := time.Since(began)
	r.m.delivered.Add(int64(n))
	r.credit = min(slowRead, r.credit-waited+time.Duration(n)*time.Second/minReadRate)
	if err != io.EOF && blamesStore(err) && (blobstore.KindOf(err) != blobstore.KindCanceled || waited >= abandonedRead) {
		r.suspect()
	}
}

func (r *watchedRead) suspect() {
	r.m.SuspectReads(Request{Object: r.object})
}

// kindOf returns what similar objects have in common: "p" for the pack "domain/1/p/epoch/id". It returns "" for an
// object near the store's root, such as the identity.
func kindOf(key string) string {
	if kind := path.Base(path.Dir(path.Dir(key))); kind != "." {
		return kind
	}
	return ""
}

// probeReads fails if the identity cannot be read in time, or neither the request's object nor one of its controls.
func (m *Monitor) probeReads(ctx context.Context, r Request) error {
	began, before := time.Now(), m.delivered.Load()
	_, err := m.tryRead(ctx, m.o.IdentityKey, noRetries)
	if !blamesStore(err) && r.Object != "" {
		err = m.tryObject(ctx, r.Object)
	}
	busy := float64(m.delivered.Load()-before) >= busyRate*max(1, time.Since(began).Seconds())
	if !blamesStore(err) || busy && causeOf(err) != Denied {
		return nil
	}
	return err
}

// tryObject returns the error of reading an object, unless a control can be read. One bad object is not the store's fault.
// Many stores have a single segment or tree pack. Data packs are the controls of such an object.
func (m *Monitor) tryObject(ctx context.Context, key string) error {
	size, err := m.tryRead(ctx, key, noRetries)
	if !blamesStore(err) {
		return nil
	}
	repository := path.Dir(path.Dir(path.Dir(key)))
	for _, kind := range slices.Compact([]string{kindOf(key), dataPacks}) {
		found := false
		for _, prefix := range []string{path.Join(repository, kind) + "/", ""} { // the object's repository, and then the store
			for _, control := range m.controls(ctx, prefix, kind, key, size/2) {
				found = true
				_, failed := m.tryRead(ctx, control, noRetries)
				if failed == nil {
					return nil
				}
				if cause := causeOf(failed); cause == Silent || cause == Slow {
					return err // each further control would delay the verdict by a timeout
				}
			}
		}
		if found {
			break
		}
	}
	return err
}

// controls returns the first and the last object of a kind and of minSize bytes in a listing, other than key.
func (m *Monitor) controls(ctx context.Context, prefix, kind, key string, minSize int64) []string {
	var similar []string
	listed := 0
	err := m.within(ctx, readProbeTimeout, func(ctx context.Context) error {
		return m.Store.List(ctx, prefix, "", func(object blobstore.Info) error {
			if object.Key != key && object.Size >= minSize && kindOf(object.Key) == kind {
				similar = append(similar[:min(len(similar), 1)], object.Key)
			}
			listed++
			if listed == maxListed {
				return errListed
			}
			return nil
		})
	})
	if err != nil && !errors.Is(err, errListed) {
		return nil
	}
	return similar
}

// tryRead reads the start of an object. It returns how many bytes it requested, or 0 if the object's size is unknown.
func (m *Monitor) tryRead(ctx context.Context, key string, retries retry.Options) (int64, error) {
	var size atomic.Int64
	var arrived atomic.Bool
	err := m.within(ctx, readProbeTimeout, func(ctx context.Context) error {
		n := int64(-1)
		if key != m.o.IdentityKey {
			info, err := m.Store.Stat(ctx, key)
			if err != nil {
				return err
			}
			n = min(info.Size, readProbeSize)
			size.Store(n)
		}
		body, err := retry.New(m.Store, retries).Get(ctx, key, 0, n)
		if err != nil {
			return err
		}
		defer body.Close()
		// A link that stalls on large responses still passes their first few kilobytes.
		if _, err = io.CopyN(io.Discard, body, 16<<10); err == nil {
			arrived.Store(true)
			_, err = io.CopyN(io.Discard, body, readProbeSize)
		}
		if err == io.EOF {
			return nil
		}
		return err
	})
	if errors.Is(err, errNoResponse) && arrived.Load() {
		err = errSlowReads
	}
	return size.Load(), err
}
