// Package replicate copies one disk into a repository. It downloads only the missing data, from any sources that have it.
// See DESIGN.md.
package replicate

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/internal/steady"
	"loggia/internal/waitmeter"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// Target is the repository that a run writes to, under one lease. It is safe for concurrent use.
type Target interface {
	// Missing returns, in order, the ids that are neither in a live segment nor added under this lease. It is fastest if
	// adjacent chunks are passed together and in order.
	Missing(ids []chunk.ID) ([]chunk.ID, error)
	// Node returns a stored manifest or table node.
	Node(ctx context.Context, id chunk.ID) ([]byte, error)
	// Add stores a verified frame. It may block on the store.
	Add(ctx context.Context, kind pack.Kind, lane uint64, stored []byte, id chunk.ID, plain uint32, refs []chunk.Ref) error
	// Hasten hints that little data remains, so buffered data can be uploaded now. It does not block.
	Hasten()
}

// Identity names a disk by its manifest root and frame table. The zero value names no disk.
type Identity struct {
	Root, Table chunk.ID
}

// Options configures a replication.
type Options struct {
	Disk   Identity
	Peeked *Peeked  // the result of Peek; may be nil
	Base   Identity // a disk that is already complete in the target; identical subtrees are skipped
	// Deltas, if set, lets sources send deltas against Base.
	Deltas  *DeltaOptions
	Sources []Source // nearest first; at least one must not be a Member
	// Refresh, if set, returns the current sources. It is called about once a second and must be fast.
	Refresh func() []Source
	Region  string  // this region's name for assigning pieces; needed only with Members
	Share   *Share  // receives the finished pieces; may be nil
	Speeds  *Speeds // measurements shared between runs; may be nil
	Streams int     // concurrent requests per source; 0: as many as raise the throughput
	TempDir string  // for the plan
	// Order is this region's position among Ordered peers. It must be unique, and higher than that of every region that
	// started earlier. If it is 0, the run downloads from all peers, however many there are.
	Order uint64
	// Pool supplies a 1 MiB decompression buffer for the whole run. It is allocated before the first request, so sources
	// may use the same pool.
	Pool    *buffer.Pool
	Decoder frame.Decompressor
	// PoolShare, if set, returns the bytes of Pool that the run may hold now. Further requests need spare memory. It is called
	// often and must be fast.
	PoolShare func() int64
	// Stall returns how long a source may send nothing before it fails. It is called for each request. The default is 1
	// minute.
	Stall func() time.Duration
	// Progress is called often, never concurrently, and must be fast.
	Progress func(Progress)
	// Missing, if set, is called with the chunks that the target lacks of each frame, and their stored bytes. It must be fast.
	Missing func(chunks []chunk.Ref, stored int64)
	// Compared, if set, is called after the last call of Missing. If whole is false, those covered only the first 4,096
	// pieces with missing data, because the rest of the disk is compared as these arrive.
	Compared func(whole bool)
}

// Run compares the disk's trees with the target and downloads the missing chunks. If it returns nil, the target has
// accepted all data, and the caller must flush and commit it. Memory use does not grow with the disk.
func Run(ctx context.Context, target Target, o Options) error {
	r, end, err := begin(ctx, target, o)
	if err != nil {
		return err
	}
	defer end()
	p, err := newPlan(o.TempDir)
	if err != nil {
		return err
	}
	defer p.close()
	if err := r.copy(ctx, p); err != nil {
		return err
	}
	r.end()
	return nil
}

// begin creates a run and acquires its decompression buffer. The caller must call end to release it.
func begin(ctx context.Context, target Target, o Options) (r *run, end func(), err error) {
	if len(o.Sources) == 0 {
		return nil, nil, ErrNoSource
	}
	if o.Stall == nil {
		o.Stall = func() time.Duration { return defaultStall }
	}
	if o.Speeds == nil {
		o.Speeds = NewSpeeds()
	}
	mem, err := o.Pool.Get(ctx, decodeBufferSize)
	if err != nil {
		return nil, nil, fmt.Errorf("allocate decompression buffer: %w", err)
	}
	r = newRun(target, o)
	r.decodeBuffer <- mem.Bytes()
	return r, mem.Release, nil
}

// run is one replication in progress.
type run struct {
	target       Target
	o            Options
	sourceSet    *sourceSet
	wants        *wants
	decodeBuffer chan []byte // holds the buffer while it is not in use
	deltas       deltas
	relayed      atomic.Bool     // data is downloaded only from upstream regions
	storing      waitmeter.Meter // calls of Target.Add, whose time does not count against any source

	meter
}

func newRun(target Target, o Options) *run {
	r := &run{
		target:       target,
		o:            o,
		wants:        newWants(),
		decodeBuffer: make(chan []byte, 1),
		sourceSet:    &sourceSet{speeds: o.Speeds, clock: steady.System{}},
		meter:        meter{notify: o.Progress, last: time.Now(), at: map[*sourceState]int{}},
	}
	r.deltas = newDeltas(o.Deltas, &r.meter)
	return r
}

// idleTime returns how long the run has been waiting for its sources since it last stored a frame.
func (r *run) idleTime() time.Duration {
	if r.storing.Read().Waiting {
		return 0
	}
	return r.sinceLastFrame()
}

// copy runs the manifest diff and the downloads concurrently.
func (r *run) copy(ctx context.Context, p *plan) error {
	found := make(chan []*piece)
	d := newDispatcher(r, p)
	d.refresh(r.o.Sources)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		if err := r.diff(ctx, p, found); err != nil {
			return fmt.Errorf("compare manifests: %w", err)
		}
		close(found)
		return nil
	})
	g.Go(func() error {
		if err := d.run(ctx, found); err != nil {
			return fmt.Errorf("fetch chunks: %w", err)
		}
		return nil
	})
	return g.Wait()
}

// NewTarget returns a Target for a repository's live view and the lease's writer.
func NewTarget(view *repository.View, w *repository.Writer) Target { return &repositoryTarget{w, view} }

type repositoryTarget struct {
	*repository.Writer // Add, Hasten
	view               *repository.View
}

// Missing implements Target. It checks the view first, which needs none of the writer's locks.
func (o *repositoryTarget) Missing(ids []chunk.ID) ([]chunk.ID, error) {
	ids, err := o.view.Missing(ids)
	if err != nil {
		return nil, err
	}
	missing := ids[:0]
	for _, id := range ids {
		own, err := o.HasOwn(id)
		if err != nil {
			return nil, err
		}
		if !own {
			missing = append(missing, id)
		}
	}
	return missing, nil
}

// Node implements Target.
func (o *repositoryTarget) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	ok, err := o.view.Has(id)
	if err != nil {
		return nil, err
	}
	if ok {
		return o.view.Node(ctx, id)
	}
	return o.Writer.Node(ctx, id)
}
