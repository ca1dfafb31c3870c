// Package publish is the client side of a publish. It reads a disk, splits it into chunks and sends those that the node
// does not have.
package publish

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/internal/inflight"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/idset"
	"loggia/transfer/manifest"
)

// Run sends the parts of the disk that the node does not have, and returns the disk's root. Workers chunk and hash
// spans and compress the new chunks into batches, which senders transmit. Run waits for memory only before the first
// read, so publishes that share a pool cannot deadlock. All its goroutines have stopped when it returns.
//
// A nil error means that the node has accepted everything. The caller then commits the root.
func Run(ctx context.Context, remote Remote, src Source, opts Options) (Result, error) {
	r, err := newRun(src, opts)
	if err != nil {
		return Result{}, err
	}
	defer r.known.Close()
	r.remote = remote
	return r.run(ctx)
}

// Root computes the same root as Run without sending anything.
func Root(ctx context.Context, src Source, opts Options) (Result, error) {
	r, err := newRun(src, opts)
	if err != nil {
		return Result{}, err
	}
	defer r.known.Close()
	close(r.knownLoaded)
	return r.run(ctx)
}

type run struct {
	opts        Options
	src         Source
	shape       manifest.Shape
	remote      Remote        // nil if nothing is sent
	knownLoaded chan struct{} // closed once known and done hold the node's response
	known       *idset.Set    // chunks that need not be sent: known to the node, or taken by a worker
	done        map[int64]manifest.SpanRef
	builder     *manifest.Builder
	meter       meter
	next        atomic.Int64 // next span to take

	allocated map[int64]int64 // bytes by span; nil if no progress is reported

	link   *inflight.Path // nil if Options.InFlight is set
	sender *sender        // nil if nothing is sent

	mu     sync.Mutex
	result Result // guarded by mu
}

func newRun(src Source, opts Options) (*run, error) {
	var link *inflight.Path
	if opts.InFlight == 0 {
		link = cmp.Or(opts.Link, opts.NewLink())
	}
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}

	if opts.Nodes == nil {
		opts.Nodes = func(context.Context, chunk.ID, []byte) error { return nil }
	}
	builder, err := manifest.NewBuilder(opts.Params, src.Size(), opts.Nodes)
	if err != nil {
		return nil, err
	}

	r := &run{
		opts:        opts,
		src:         src,
		builder:     builder,
		link:        link,
		shape:       manifest.Shape{Length: src.Size(), Span: int64(opts.Params.Span)},
		knownLoaded: make(chan struct{}),
		known:       idset.New(opts.TempDir, 0),
		done:        make(map[int64]manifest.SpanRef),
		meter:       meter{now: Progress{Total: src.Size()}, callback: opts.Progress},
		result:      Result{Size: src.Size()},
	}

	if opts.Progress != nil {
		if err := r.measureAllocation(); err != nil {
			r.known.Close()
			return nil, err
		}
	}
	return r, nil
}

// checkSource returns an error if the source has a Check method and reports that the disk has changed.
func (r *run) checkSource() error {
	if c, ok := r.src.(interface{ Check() error }); ok {
		return c.Check()
	}
	return nil
}

// loadKnown requests the known chunks and the finished spans from the node.
func (r *run) loadKnown(ctx context.Context) error {
	if err := r.remote.Known(ctx, func(id chunk.ID) error { return r.known.Add(id, 0) }); err != nil {
		return fmt.Errorf("list known chunks: %w", err)
	}
	began := time.Now()
	if err := r.remote.Spans(ctx, r.finished); err != nil {
		return fmt.Errorf("list finished spans: %w", err)
	}
	r.link.RecordLatency(time.Since(began)) // the response is small
	close(r.knownLoaded)
	return nil
}

// finished adds a span that the node already has to the manifest, so that no worker reads it.
func (r *run) finished(ref manifest.SpanRef) error {
	if err := r.builder.AddRef(ref); err != nil {
		return err
	}
	if _, twice := r.done[ref.Span]; !twice {
		r.count(func(res *Result) { res.Skipped += ref.Bytes })
	}
	r.done[ref.Span] = ref
	return nil
}

func (r *run) run(ctx context.Context) (Result, error) {
	if r.opts.Pool == nil {
		share, err := r.join(ctx)
		if err != nil {
			return Result{}, err
		}
		defer share.Close()
	}

	mem, free, err := r.memory(ctx)
	if err != nil {
		return Result{}, err
	}
	defer free()
	if err := r.pipeline(ctx, mem); err != nil {
		return Result{}, err
	}
	if err := r.checkSource(); err != nil {
		return Result{}, err
	}
	root, err := r.builder.Finish(ctx)
	if err != nil {
		return Result{}, fmt.Errorf("build manifest: %w", err)
	}
	r.result.Manifest = root
	r.result.Root = root.ID()
	r.result.Data = root.Data
	return r.result, nil
}

// pipeline runs the workers and the senders, and returns when all of them have stopped.
func (r *run) pipeline(ctx context.Context, mem *arena) error {
	enc, err := codec.NewEncoder(r.opts.Workers, r.opts.Frame)
	if err != nil {
		return err
	}
	defer enc.Close()
	workers := make([]*worker, r.opts.Workers)
	for i := range workers {
		if workers[i], err = r.newWorker(i, enc, mem); err != nil {
			return err
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	if r.remote != nil {
		r.sender = newSender(r, g, mem)
		defer r.sender.close()
		g.Go(func() error { return r.loadKnown(ctx) })
	}
	if r.opts.SHA256 {
		r.flat(ctx, g, mem.take(flatBuffer))
	}
	for _, w := range workers {
		g.Go(func() error { return w.work(ctx) })
	}
	return g.Wait()
}

func (r *run) flat(ctx context.Context, g *errgroup.Group, buf []byte) {
	g.Go(func() error {
		sum, err := flat(ctx, r.src, buf)
		r.count(func(res *Result) { res.SHA256 = sum })
		return err
	})
}

func (r *run) count(fn func(*Result)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fn(&r.result)
}

// meter sums the progress of all workers and senders, and passes the totals to Options.Progress.
type meter struct {
	mu       sync.Mutex
	now      Progress
	callback func(Progress)
}

// add adds d to the totals and reports them. Calls of the callback never overlap.
func (m *meter) add(d Progress) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now.BytesRead += d.BytesRead
	m.now.AllocatedRead += d.AllocatedRead
	m.now.DataBytes += d.DataBytes
	m.now.SentStored += d.SentStored
	if m.callback != nil {
		m.callback(m.now)
	}
}

// measureAllocation counts the bytes of each span that the source does not report as holes, for Progress.Allocated.
func (r *run) measureAllocation() error {
	r.allocated = map[int64]int64{}
	for at, size := int64(0), r.src.Size(); at < size; {
		start, end, err := r.src.NextData(at)
		if err != nil {
			return fmt.Errorf("find data at %d: %w", at, err)
		}
		at = max(at, start)
		for end = min(max(end, at+1), size); at < end; {
			n := min(end-at, r.shape.Span-at%r.shape.Span)
			r.allocated[at/r.shape.Span] += n
			r.meter.now.Allocated += n
			at += n
		}
	}
	return nil
}
