package publish

import (
	"context"
	"fmt"
	"io"

	"loggia/internal/budget"
	"loggia/internal/digest"
	"loggia/internal/inflight"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
)

// MaxBatch is the maximum size in bytes of a batch, which a node receives in one request.
const MaxBatch = 8 << 20

// Remote is one upload on one node. Run calls Known and then Spans. If Options.Early is set, it reads the disk
// meanwhile.
//
// An error from Remote ends Run, which wraps it. The caller can reopen the upload on any node and call Run again, which
// then sends only what is not durable. Run itself resends a batch only if Send returns an inflight.Refusal, as the
// Remote of client.PublishDisk does when the server refuses a batch.
type Remote interface {
	// Known calls fn with the ids of the chunks that need not be sent.
	Known(ctx context.Context, fn func(chunk.ID) error) error
	// Spans calls fn for each finished span. Run does not read those spans.
	Spans(ctx context.Context, fn func(manifest.SpanRef) error) error
	// Send sends a batch in the format of package wire, and returns once the node has accepted it. It is called
	// concurrently and must not retain batch. worker is the 0-based number of the worker that built the batch. Batches
	// of one worker hold consecutive data, while different workers read different parts of the disk.
	Send(ctx context.Context, worker int, batch []byte) error
}

// Source provides the guest bytes of a disk, as diskformat.Disk does. Its methods are called concurrently. If it also
// has a method Check() error, that is called after each span and at the end. It should fail if the disk has changed.
type Source interface {
	io.ReaderAt
	// NextData returns the first run of bytes at or after off that may hold data.
	NextData(off int64) (start, end int64, err error)
	// Size returns the disk's length in bytes.
	Size() int64
}

// Options configures a publish. A zero field selects its default.
type Options struct {
	Params   chunk.Params // chunker parameters; default chunk.DefaultParams
	Pool     *buffer.Pool // provides all buffers; by default, they come from Budget or the machine
	Workers  int          // concurrent spans; default one per CPU within 75% of Pool, at least 2
	InFlight int          // batches in flight; by default as many as raise the throughput
	Batch    int          // bytes per batch, at most MaxBatch; default 4 MiB, and less on a slow link
	Frame    int          // uncompressed bytes per frame, at most frame.MaxPlain; default 512 KiB
	TempDir  string       // directory for id sets that outgrow memory; default os.TempDir
	SHA256   bool         // also compute the flat digest of the whole disk
	// Early is how many spans each worker may chunk before Remote.Known and Remote.Spans have returned. Their new
	// chunks are then read a second time, so use it only for a disk that is cheap to read. The default is 0.
	Early int

	// Listing, if set, saves reading and chunking the spans that it knows. The source must never change.
	Listing Listing

	// Nodes, if set, receives the manifest's nodes, except the leaves of spans that an earlier Run finished. It is
	// called concurrently.
	Nodes manifest.PutFunc

	// Progress, if set, is called periodically and must return quickly. Calls do not overlap.
	Progress func(Progress)

	// Budget is the resource budget of the process. It sets the number of cores and the maximum number of batches in
	// flight. If Pool is nil, it also provides the memory, and may lower Workers. Optional.
	Budget *budget.Budget
	// Link carries what earlier attempts have learned about the network. It is ignored if InFlight is set. Optional.
	Link *inflight.Path
}

// usualBatches is the initial number of batches in flight. A run sends more at once only if that raises the throughput.
const usualBatches = 3

// NewLink returns the value of Link for all attempts of one publish.
func (o Options) NewLink() *inflight.Path { return o.Budget.NewPath(usualBatches) }

// Progress counts the work of a publish so far. The numbers never decrease.
type Progress struct {
	BytesRead  int64 // guest bytes processed, including holes and finished spans
	DataBytes  int64 // the part of BytesRead outside holes
	SentStored int64 // stored bytes of frames that the node has accepted
	Total      int64 // guest bytes of the disk

	// Holes take no time, so these two predict the remaining time better than BytesRead and Total.
	Allocated     int64 // guest bytes that the source does not report as holes
	AllocatedRead int64 // the part of Allocated that has been processed
}

// Result describes a published disk and the data that was sent for it.
type Result struct {
	Root     digest.Digest // identifies the content
	Manifest manifest.Root // the decoded root node
	Size     int64         // guest bytes
	Data     int64         // guest bytes outside holes
	SHA256   digest.Digest // digest of the whole disk, if Options.SHA256 is set

	Skipped    int64 // data bytes in spans that were finished already
	SentPlain  int64 // uncompressed bytes of the chunks sent
	SentStored int64 // stored bytes of the frames sent
	SentFrames int64
	SentChunks int64
	SentLeaves int64
	SentWire   int64 // bytes of the batches

	// HadBase says that the node knew chunks before the upload had stored any. client.PublishDisk sets it.
	HadBase bool
}

func (o Options) withDefaults() (Options, error) {
	if o.Params == (chunk.Params{}) {
		o.Params = chunk.DefaultParams()
	}
	set := func(v *int, def int) {
		if *v == 0 {
			*v = def
		}
	}
	set(&o.InFlight, usualBatches)
	set(&o.Batch, 4<<20)
	set(&o.Frame, 512<<10)

	if err := o.Params.Validate(); err != nil {
		return o, err
	}
	o.Frame = max(o.Frame, int(o.Params.Max))
	if o.Workers == 0 {
		o.Workers = o.defaultWorkers()
	}

	switch {
	case o.Workers < 1 || o.InFlight < 1:
		return o, fmt.Errorf("publish with %d workers and %d batches in flight", o.Workers, o.InFlight)
	case o.Frame > frame.MaxPlain:
		return o, fmt.Errorf("publish with frames of %d bytes, the maximum is %d", o.Frame, frame.MaxPlain)
	case o.Batch > MaxBatch || o.Batch < o.minBatch():
		return o, fmt.Errorf("publish with batches of %d bytes, want %d to %d", o.Batch, o.minBatch(), MaxBatch)
	}
	return o, nil
}

func (o Options) defaultWorkers() int {
	o.Workers = max(2, o.Budget.Cores())
	for o.Pool != nil && o.Workers > 2 && int64(o.memoryNeeded(true)) > o.Pool.Budget()/4*3 {
		o.Workers--
	}
	return o.Workers
}

// arena splits one pool allocation into smaller buffers.
type arena struct{ free []byte }

// take returns n bytes of the arena, which the caller has made large enough.
func (a *arena) take(n int) []byte {
	b := a.free[:n:n]
	a.free = a.free[n:]
	return b
}

// chunkBuffer returns the size of a worker's chunking buffer, which allows reads of about 1 MiB.
func (o Options) chunkBuffer() int { return o.Params.BufferSize() + 1<<20 }

// batches returns how many batch buffers a run needs: one that each worker fills, plus those in flight.
func (o Options) batches() int { return o.Workers + o.InFlight }

// memoryNeeded returns the memory that a run uses, in bytes.
func (o Options) memoryNeeded(send bool) int {
	n := o.Workers * o.chunkBuffer()
	if send {
		n += o.Workers*(o.Frame+frame.Bound(o.Frame)) + o.batches()*o.Batch
	}
	if o.SHA256 {
		n += flatBuffer
	}
	return n
}

// usualWorkers is the largest number of workers whose memory a run will wait for. A run adds workers beyond that only
// if the budget has free memory.
const usualWorkers = 5

// join takes the run's memory from the budget, and makes a pool of it. The caller must close the share.
func (r *run) join(ctx context.Context) (*budget.Share, error) {
	o := &r.opts
	send := r.remote != nil
	wanted := o.Workers
	o.Workers = min(wanted, usualWorkers)
	share, err := o.Budget.Join(ctx, int64(o.memoryNeeded(send)))
	if err != nil {
		return nil, err
	}

	for o.Workers > 2 && int64(o.memoryNeeded(send)) > share.Held() {
		o.Workers--
	}
	oneMore := *o
	oneMore.Workers++
	o.Workers += share.Take(wanted-o.Workers, int64(oneMore.memoryNeeded(send)-o.memoryNeeded(send)))
	o.Pool = buffer.SpareOf(share).NewPool(int64(o.memoryNeeded(send)))
	return share, nil
}

// memory acquires the run's required memory from the pool, in one allocation. The caller must call release.
// If the workers do not fit into the pool, it borrows spare memory while half of that stays free, or runs fewer of them.
func (r *run) memory(ctx context.Context) (mem *arena, release func(), err error) {
	for o := &r.opts; o.Workers > 2; o.Workers-- {
		needed := o.memoryNeeded(r.remote != nil)
		if int64(needed) <= o.Pool.Budget() {
			break
		}
		if !o.Pool.HasSpare(int64(needed) + o.Pool.SpareBudget()/2) {
			continue
		}
		if b := o.Pool.TryExtra(needed); b != nil {
			return &arena{free: b.Bytes()}, b.Release, nil
		}
	}
	b, err := r.opts.Pool.Get(ctx, r.opts.memoryNeeded(r.remote != nil))
	if err != nil {
		return nil, nil, fmt.Errorf("allocate publish buffers: %w", err)
	}
	return &arena{free: b.Bytes()}, b.Release, nil
}
