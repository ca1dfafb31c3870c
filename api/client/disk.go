package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/httpclient"
	"loggia/internal/inflight"
	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
	"loggia/transfer/pull"
	"loggia/transfer/wire"
)

// Disk is one disk of a version, as a source for package pull. If a response breaks off, it requests the rest, from
// another node if there is one.
type Disk struct {
	c    *Client
	path string

	uncounted bool // only the manifest is read

	buffers sync.Pool // of *[]byte with usualRecord bytes, one for each running request

	failedStores sync.Map // v1.Links.Store -> time.Time of its last failure

	announced atomic.Bool // the user has been told that requests are retried
	fellBack  atomic.Bool // the user has been told of another region
}

// Disk returns a disk of a version; lun is -1 for the OS disk.
func (c *Client) Disk(g, i, v string, lun int) *Disk {
	name := "os"
	if lun >= 0 {
		name = fmt.Sprint(lun)
	}
	return &Disk{c: c, path: versionPath(g, i, v, "disks", name)}
}

// While no node responds, a request is retried for retryTimeout, with a pause between rounds. Each node is tried at
// least twice.
const (
	retryTimeout = 2 * time.Minute
	pause        = 2 * time.Second
)

// Tree starts to read the manifest.
func (d *Disk) Tree(ctx context.Context) (pull.NodeReader, error) {
	t := &tree{d: d, ctx: ctx, buf: make([]byte, wire.MaxNode+64<<10)}
	return t, d.retry(ctx, t.open)
}

// retry calls fn with each node in turn until it succeeds or fails permanently. If one region lacks the disk, another
// may have it, so retry continues with the other addresses. As long as some node did not respond, it starts over after
// a pause.
func (d *Disk) retry(ctx context.Context, fn func(node int64) error) error {
	return d.retrySince(ctx, new(time.Now()), fn)
}

// retrySince is like retry, but retryTimeout counts from *progress. fn updates *progress whenever it completes a part
// of its work.
func (d *Disk) retrySince(ctx context.Context, progress *time.Time, fn func(node int64) error) error {
	for round := 1; ; round++ {
		var lacking, silent error
		overload := overloadError{wait: pause}
		start := d.c.current.Load()
		for i := range int64(d.c.Nodes()) {
			// Skip the nodes of other regions if the home region is only busy, or is not a target of the version.
			// Neither is an outage, so neither justifies using another region's bandwidth.
			answered := errors.As(silent, &overload) || silent == nil && errors.Is(lacking, gallery.ErrNotFound)
			if answered && d.c.isRemote(start+i) && !d.c.isRemote(start) {
				continue
			}

			err := fn(start + i)
			d.c.dropConnectionsAfter(err)
			switch {
			case err == nil:
				d.c.prefer(start, start+i)
				return nil
			case ctx.Err() != nil:
				return err
			case errors.Is(err, gallery.ErrNotFound), errors.Is(err, errLacks), errors.Is(err, gallery.ErrKeyUnavailable):
				lacking = moreTelling(lacking, err)
			case errors.Is(err, ErrRejected), Misconfigured(err):
				lacking = cmp.Or(lacking, err)
			case errors.As(err, &overload): // the node is alive, so wait as long as it takes
				silent = err
				*progress = time.Now()
			case retryable(err):
				silent = err
			default:
				return err
			}
		}

		if silent == nil {
			return lacking
		}
		if round > 1 && time.Since(*progress) >= retryTimeout {
			return silent
		}

		if notifier := d.c.retrier.notifier; notifier != nil && time.Since(*progress) >= noticeDelay && !d.announced.Swap(true) {
			notifier.Notef("retrying for up to %v: %v", retryTimeout, silent)
		}
		if backoff.Sleep(ctx, max(overload.wait, RetryAfter(silent))) != nil {
			return ctx.Err()
		}
	}
}

// moreTelling returns the more informative error of two regions that cannot supply a disk. It prefers an unavailable
// key to missing chunks, and missing chunks to a region that never had the disk.
func moreTelling(earlier, later error) error {
	for _, kind := range []error{gallery.ErrKeyUnavailable, errLacks} {
		if errors.Is(earlier, kind) {
			return earlier
		}
		if errors.Is(later, kind) {
			return later
		}
	}
	return later
}

// retryable reports whether the same request may succeed on another node or later.
func retryable(err error) bool {
	var remote *wire.RemoteError
	if errors.As(err, &remote) {
		return remote.Code == string(gallery.ErrUnavailable) || remote.Code == string(gallery.ErrInternal)
	}
	return errors.Is(err, gallery.ErrUnavailable) || errors.Is(err, gallery.ErrNoLeader) || errors.Is(err, wire.ErrTruncated) ||
		errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, errRead)
}

// errRead marks a connection that failed during a response. errLacks marks a region that lacks chunks of a disk.
var (
	errRead  = errors.New("connection lost")
	errLacks = errors.New("chunks are missing in the region")
)

// tree reads the manifest's nodes. After a reconnect, it skips those that it has already returned.
type tree struct {
	d     *Disk
	ctx   context.Context
	node  int64 // the cluster node that is being read from
	body  io.ReadCloser
	in    *wire.Reader
	buf   []byte
	given int
}

func (t *tree) open(node int64) error {
	header := t.d.hints()
	if t.given > 0 {
		header[v1.UncountedHeader] = "1"
	}
	body, err := t.d.c.stream(t.ctx, node, call{method: get, path: t.d.path + "/tree", header: header})
	if err != nil {
		return err
	}
	t.d.noteFallback(t.ctx, node)
	t.Close()
	t.node = node
	t.body, t.in = body, wire.NewReader(body, t.buf)
	for range t.given {
		if _, err := t.in.Next(); err != nil {
			return fmt.Errorf("%w: %w", errRead, err)
		}
	}
	return nil
}

// Next returns a manifest node, or io.EOF after the last one.
func (t *tree) Next() ([]byte, error) {
	rec, err := t.in.Next()
	if err != nil && !errors.Is(err, io.EOF) && t.ctx.Err() == nil {
		var last error // the error of the resumed response, if any
		t.d.c.prefer(t.node, t.node+1)
		err = t.d.retry(t.ctx, func(node int64) error {
			if err := t.open(node); err != nil {
				return err
			}
			rec, last = t.in.Next()
			if last == nil || errors.Is(last, io.EOF) {
				return nil
			}
			return fmt.Errorf("%w: %w", errRead, last)
		})
		if err == nil {
			err = last
		}
	}
	if err != nil {
		return nil, err
	}
	if rec.Kind != wire.KindNode {
		return nil, fmt.Errorf("unexpected %s record in a manifest stream", rec.Kind)
	}
	t.given++
	return rec.Data, nil
}

// Close ends the stream.
func (t *tree) Close() error {
	if t.body == nil {
		return nil
	}
	return t.body.Close()
}

// Fetch implements pull.Source.
func (d *Disk) Fetch(ctx context.Context, want []pull.Want, checked bool, fn func(stored []byte, refs []chunk.Ref) error) error {
	if checked {
		return d.fetchAll(ctx, want, nil, fn)
	}
	return d.fetchAll(ctx, want, map[string]string{v1.UncheckedHeader: "1"}, fn)
}

// fetchAll requests frames with additional headers until all have arrived.
func (d *Disk) fetchAll(ctx context.Context, want []pull.Want, header map[string]string,
	fn func(stored []byte, refs []chunk.Ref) error) error {
	left := newPendingChunks(want)
	progress := time.Now()
	take := func(stored []byte, refs []chunk.Ref) error {
		if err := fn(stored, refs); err != nil {
			return err
		}
		if left.received(refs) {
			progress = time.Now()
		}
		return nil
	}

	slot := inflight.SlotOf(ctx)
	return d.retrySince(ctx, &progress, func(node int64) error {
		rest := left.rest()
		if len(rest) == 0 { // only the end of the response was lost
			return nil
		}
		body, err := encodeWanted(rest)
		if err != nil {
			return err
		}

		err = d.fetch(ctx, node, slot, body, header, take)
		slot.Extra = false // the pull now waits for these chunks
		if refused(err) || errors.Is(err, httpclient.ErrStalled) {
			slot.Request.Overloaded()
		}
		return err
	})
}

func (d *Disk) fetch(ctx context.Context, node int64, slot inflight.Slot, body []byte, header map[string]string,
	fn func(stored []byte, refs []chunk.Ref) error) error {
	q := call{method: http.MethodPost, path: d.path + "/frames", body: body, header: d.hints()}
	maps.Copy(q.header, header)
	if slot.Window > 0 {
		q.header[v1.WindowHeader] = strconv.Itoa(slot.Window)
	}
	if slot.Extra {
		q.header[v1.ExtraHeader] = "1"
	}

	answer, err := d.c.stream(ctx, node, q)
	if err != nil {
		return err
	}
	defer answer.Close()
	d.noteFallback(ctx, node)
	buf := d.buffer()
	defer d.buffers.Put(buf)
	in := wire.NewReader(answer, *buf)
	in.Grow = func(n int) ([]byte, error) { return make([]byte, n), nil } // n is at most wire.MaxRecord
	for {
		rec, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if errors.Is(err, wire.ErrLimit) {
			return err
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errRead, err)
		}
		switch rec.Kind {
		case wire.KindFrame:
			if err := fn(rec.Data, rec.Refs); err != nil {
				return err
			}
		case wire.KindMissing:
			return &gallery.Error{
				Kind: gallery.ErrVerification,
				Op:   "pull",
				Message: fmt.Sprintf("the region is missing %d chunks of this disk; "+
					"run loggia scrub --region REGION --repair", len(rec.IDs)),
				Err: errLacks,
			}
		default:
			return fmt.Errorf("unexpected %s record in a frame stream", rec.Kind)
		}
	}
}

// buffer returns a buffer from the pool, or a new one.
func (d *Disk) buffer() *[]byte {
	buf, _ := d.buffers.Get().(*[]byte)
	if buf == nil {
		buf = new(make([]byte, usualRecord))
	}
	return buf
}

// usualRecord is a buffer size that fits the frames of ordinary uploads. A larger frame gets its own allocation.
const usualRecord = 1 << 20

// pendingChunks tracks which of the requested chunks have arrived. It ignores any others that a node sends.
type pendingChunks struct {
	want []pull.Want
	came idmap.Map[bool]
}

func newPendingChunks(want []pull.Want) *pendingChunks {
	o := &pendingChunks{want: want}
	for _, w := range want {
		for _, id := range w.IDs {
			o.came.Place(id)
		}
	}
	return o
}

// received records the chunks of an accepted frame, and reports whether any of them was still pending.
func (o *pendingChunks) received(refs []chunk.Ref) (isNew bool) {
	for _, ref := range refs {
		if came := o.came.Find(ref.ID); came != nil && !*came {
			*came, isNew = true, true
		}
	}
	return isNew
}

// rest returns the chunks that have not arrived, in the order of the request.
func (o *pendingChunks) rest() (rest []pull.Want) {
	for _, w := range o.want {
		w.IDs = slices.DeleteFunc(slices.Clone(w.IDs), func(id chunk.ID) bool { return *o.came.Find(id) })
		if len(w.IDs) > 0 {
			rest = append(rest, w)
		}
	}
	return rest
}

// FetchDeltas implements pull.DeltaSource. A node that cannot make deltas sends frames.
func (d *Disk) FetchDeltas(ctx context.Context, seed chunk.ID, want []pull.Want, fn func(stored []byte, refs []chunk.Ref) error) error {
	return d.fetchAll(ctx, want, map[string]string{v1.UncheckedHeader: "1", v1.SeedHeader: seed.String()}, fn)
}
