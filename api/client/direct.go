package client

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"loggia/api/v1"
	"loggia/internal/inflight"
	"loggia/internal/ranged"
	"loggia/transfer/chunk"
	"loggia/transfer/pull"
)

// Direct reads a disk directly from the region's store, with presigned URLs from the node. It implements pull.Direct,
// so chunks that it cannot read come through the node. The caller must close it.
type Direct struct {
	disk   *Disk
	stores *ranged.Clients
	trial  *trial // nil if the store is assumed to be reachable

	mu           sync.Mutex
	failureCount int       // failures since the last successful range
	pausing      time.Time // no presigned URLs are requested until then
	trouble      error     // the last failure
}

var _ pull.Direct = (*Direct)(nil)

// Direct returns a reader that bypasses the node.
func (d *Disk) Direct() *Direct {
	return &Direct{disk: d, stores: &ranged.Clients{Options: ranged.Options{Agent: d.c.agent}, Max: maxStores}}
}

// IfReachable is like Direct, for callers that do not know whether the store is reachable. The reader tests that with
// one request in the background, and reads wait at most 100 ms for the result. It uses only HTTPS URLs.
func (d *Disk) IfReachable() *Direct {
	way := d.Direct()
	way.trial = newTrial()
	return way
}

// After maxFailures consecutive failures, the store is not used for directCooldown, and the node sends the data
// instead.
const (
	maxFailures    = 3
	directCooldown = 30 * time.Second
	maxStores      = 100 // origins in one pull: one for each replica
)

// errNoPresign means that the region's store is a directory, or does not enforce the range of a presigned URL.
var errNoPresign = errors.New("the region's store does not offer presigned URLs")

// Trouble returns the last error that made a direct read fall back to the node, or nil.
func (d *Direct) Trouble() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.trouble
}

// Close ends idle connections to stores.
func (d *Direct) Close() {
	if d.trial != nil {
		d.trial.close()
	}
	d.stores.Close()
}

// Fetch implements pull.Direct.
func (d *Direct) Fetch(ctx context.Context, want []pull.Want, fn func(stored []byte, refs []chunk.Ref) error) error {
	if d.trial != nil && len(want) > 0 && !d.trial.passed(ctx, d, want) {
		return ctx.Err()
	}
	for len(want) > 0 && !d.paused() {
		n := min(len(want), v1.MaxLinkSpans)
		if err := d.fetch(ctx, want[:n], fn); err != nil {
			return err
		}
		want = want[n:]
	}
	return nil
}

// fetch requests presigned URLs and reads them. It returns only errors of fn or ctx.
func (d *Direct) fetch(ctx context.Context, want []pull.Want, fn func(stored []byte, refs []chunk.Ref) error) error {
	requested := time.Now()
	links, err := d.presign(ctx, want, false)
	if err != nil {
		return d.recordResult(ctx, err, maxFailures)
	}
	if len(links.Ranges) == 0 {
		return nil // these chunks cannot be read directly, but others may be
	}

	store, err := d.stores.Of(links.Origin, links.CA, links.Insecure)
	if err != nil {
		return d.recordResult(ctx, err, maxFailures)
	}

	expires := requested.Add(time.Duration(links.Seconds) * time.Second)
	for _, r := range links.Ranges {
		if d.paused() || time.Now().After(expires) {
			return nil
		}
		own, err := d.read(ctx, store, r, links.Store != "", fn)
		if own != nil {
			return own
		}

		if ranged.Overloaded(err) {
			inflight.SlotOf(ctx).Request.Overloaded()
		}
		if err != nil && links.Store != "" { // the node sends the rest, from another store
			d.disk.failedStores.Store(links.Store, time.Now())
			return d.recordResult(ctx, err, 1)
		}
		if err := d.recordResult(ctx, err, 1); err != nil {
			return err
		}
	}
	return nil
}

// read reads the frames of a range from the store and passes each to fn. It returns an error of fn as own, and a
// failure of the store or the network as err.
func (d *Direct) read(ctx context.Context, store *ranged.Client, r v1.LinkRange, failover bool,
	fn func(stored []byte, refs []chunk.Ref) error) (own, err error) {
	body, err := openRange(ctx, store, r, failover)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	buf := d.disk.buffer()
	defer d.disk.buffers.Put(buf)
	var refs []chunk.Ref
	for _, f := range r.Frames {
		stored := *buf
		if int(f.Stored) > len(stored) {
			stored = make([]byte, f.Stored) // at most wire.MaxRecord
		}
		stored = stored[:f.Stored]
		if _, err := io.ReadFull(body, stored); err != nil {
			return nil, err
		}
		refs = refs[:0]
		for _, c := range f.Chunks {
			refs = append(refs, chunk.Ref(c))
		}
		if err := fn(stored, refs); err != nil {
			return err, nil
		}
	}
	return nil, nil
}

func (d *Direct) paused() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Now().Before(d.pausing)
}

// recordResult records the outcome of a request. An error counts as count failures. It returns only the error of ctx.
func (d *Direct) recordResult(ctx context.Context, err error, count int) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		d.failureCount = 0
		return nil
	}
	d.trouble = err
	d.failureCount += count
	if d.failureCount >= maxFailures {
		d.pausing = time.Now().Add(directCooldown)
		d.failureCount = maxFailures - 1 // after the cooldown, one more failure starts the next
	}
	return nil
}
