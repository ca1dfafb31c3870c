package limit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"loggia/blobstore"
	"loggia/internal/inflight"
)

// Store applies a Limiter to another store. A response body holds its request's slot until it is read to the end, fails
// or is closed.
type Store struct {
	next blobstore.Store
	l    *Limiter
}

// NewStore decorates next.
func NewStore(next blobstore.Store, l *Limiter) *Store { return &Store{next: next, l: l} }

// Rates limits background work on a store, such as garbage collection. A rate of 0 is unlimited.
type Rates struct {
	Requests int   // per second
	Bytes    int64 // per second, read and written together
	// Weight, if set, returns a factor of at least 1 for the cost of each request and byte. Raising it slows the work
	// down in favor of more urgent transfers.
	Weight func() int64
}

// Pace keeps the requests to next within r. It does not limit concurrency.
func Pace(next blobstore.Store, r Rates) blobstore.Store {
	if r.Requests <= 0 && r.Bytes <= 0 {
		return next
	}
	bytes := newBucket(r.Bytes, pacedBurst, r.Weight)
	return NewStore(next, &Limiter{upload: bytes, download: bytes, requests: newBucket(int64(r.Requests), 1, r.Weight)})
}

// Unwrap returns the store below.
func (s *Store) Unwrap() blobstore.Store { return s.next }

// Paths returns the network measurements for reads and for writes of the Limiter that limits the concurrency of s, or
// of a store that s wraps. Both are nil if there is no such Limiter.
func Paths(s blobstore.Store) (reads, writes *inflight.Path) {
	for {
		if limited, ok := s.(*Store); ok && limited.l.reads != nil {
			return limited.l.reads.link, limited.l.writes.link
		}
		u, ok := s.(interface{ Unwrap() blobstore.Store })
		if !ok {
			return nil, nil
		}
		s = u.Unwrap()
	}
}

const (
	// readCost is the number of bytes that each response adds to the measured throughput, so that the effect of small
	// reads can be measured too.
	readCost = 1 << 20
	// minBulkWrite is the smallest write, in bytes, that counts toward the measured throughput.
	minBulkWrite = 256 << 10
)

// observe records the outcome of a request once its response headers have arrived: overload, a timeout, or the latency
// of a read. The latency of a write cannot be measured apart from its transfer. Writes take the same network path as
// reads, so they use the latency of reads.
func (l *Limiter) observe(s *slot, err error) {
	s.failed(err)
	responded := err == nil || errors.Is(err, blobstore.ErrNotFound)
	if s == nil || s.w != l.reads || !responded {
		return
	}
	l.reads.link.RecordLatency(time.Since(s.began))
	l.writes.link.RecordLatency(l.reads.link.Latency())
	s.delivered(readCost)
}

// withSlot runs call while holding a slot of w.
func (s *Store) withSlot(ctx context.Context, w *window, op, key string, call func() error) error {
	slot, err := s.l.acquire(ctx, w)
	if err != nil {
		return fmt.Errorf("%s %s: %w", op, key, err)
	}
	defer slot.release()
	err = call()
	s.l.observe(slot, err)
	return err
}

// Put implements blobstore.Store. It waits for the upload rate before it takes a slot. The object is then sent at full
// speed, so the rate holds on average over several objects.
func (s *Store) Put(ctx context.Context, key string, data []byte) error {
	if err := blobstore.CheckPut(key, len(data)); err != nil {
		return fmt.Errorf("put: %w", err)
	}
	if err := s.l.upload.wait(ctx, len(data)); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	slot, err := s.l.acquire(ctx, s.l.writes)
	if err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	defer slot.release()
	err = s.next.Put(ctx, key, data)
	slot.failed(err)
	if err == nil && len(data) >= minBulkWrite {
		slot.delivered(len(data))
	}
	return err
}

func (s *Store) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	slot, err := s.l.acquire(ctx, s.l.reads)
	if err != nil {
		return nil, fmt.Errorf("get %s: %w", key, err)
	}
	body, err := s.next.Get(ctx, key, off, n)
	s.l.observe(slot, err)
	if err != nil {
		slot.release()
		return nil, err
	}
	return &reader{ctx: ctx, l: s.l, key: key, body: body, slot: slot}, nil
}

type reader struct {
	ctx  context.Context
	l    *Limiter
	key  string
	body io.ReadCloser
	slot *slot // may be nil
}

func (r *reader) Read(p []byte) (int, error) {
	if r.l.download.limited() {
		p = p[:min(len(p), r.l.download.lim.Burst())]
	}
	n, err := r.body.Read(p)
	r.slot.delivered(n)
	if err != nil {
		r.slot.release()
	}
	if waitErr := r.l.download.wait(r.ctx, n); waitErr != nil {
		r.slot.release()
		return n, fmt.Errorf("get %s: %w", r.key, waitErr)
	}
	return n, err
}

func (r *reader) Close() error {
	defer r.slot.release()
	return r.body.Close()
}

func (s *Store) Stat(ctx context.Context, key string) (info blobstore.Info, err error) {
	err = s.withSlot(ctx, s.l.reads, "stat", key, func() error {
		info, err = s.next.Stat(ctx, key)
		return err
	})
	return info, err
}

// listPage is how many listed objects count as one request: the size of an S3 page.
const listPage = 1000

// List implements blobstore.Store. It holds no slot, as fn may call the store again.
func (s *Store) List(ctx context.Context, prefix, after string, fn func(blobstore.Info) error) error {
	if err := s.l.requests.wait(ctx, 1); err != nil {
		return err
	}
	n := 0
	return s.next.List(ctx, prefix, after, func(i blobstore.Info) error {
		n++
		if n%listPage == 0 {
			if err := s.l.requests.wait(ctx, 1); err != nil {
				return err
			}
		}
		return fn(i)
	})
}

func (s *Store) Delete(ctx context.Context, key string) error {
	return s.withSlot(ctx, s.l.writes, "delete", key, func() error { return s.next.Delete(ctx, key) })
}

// Copy implements blobstore.Copier. Its bytes stay inside the store and are not counted.
func (s *Store) Copy(ctx context.Context, from, to string) error {
	return s.withSlot(ctx, s.l.writes, "copy", to, func() error { return blobstore.Copy(ctx, s.next, from, to) })
}

// Capacity implements blobstore.Store. It needs no slot, so that a busy store can be watched.
func (s *Store) Capacity(ctx context.Context) (blobstore.Capacity, error) {
	return s.next.Capacity(ctx)
}
