package pull

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/internal/deltapolicy"
	"loggia/internal/inflight"
	"loggia/transfer/chunk"
	"loggia/transfer/delta"
)

// errUnexpectedData ends a request whose response contains too much unwanted data.
var errUnexpectedData = errors.New("the source sent unexpected data")

// fetcher downloads, verifies and writes one job at a time. A pull has one for each slot of its window.
type fetcher struct {
	*puller
	job   *job
	left  int   // chunks of the job that have not arrived
	waste int64 // stored bytes of unwanted frames since the last wanted chunk

	measured *inflight.Request // nil if the window is fixed
	began    time.Time         // when the job was requested; zero once data has arrived

	placed   sync.WaitGroup // frames that other goroutines are placing
	failedMu sync.Mutex
	failed   []failedFrame // guarded by failedMu

	memory []byte // if set, chunks are placed here instead of in the output

	// These fields are used only if the pull may use deltas.
	request      *deltapolicy.Request
	deltaDecoder delta.Decoder
}

// fetchJobs starts a fetcher in g for each job. It receives the next job only when the window has a free slot, so that
// small jobs can be merged while they wait.
func (p *puller) fetchJobs(ctx context.Context, g *errgroup.Group, jobs <-chan *job) error {
	var idle sync.Pool // of *fetcher
	for {
		if err := p.window.Acquire(ctx); err != nil {
			return err
		}
		job, ok := <-jobs
		if !ok {
			return ctx.Err()
		}

		f, ok := idle.Get().(*fetcher)
		if !ok {
			f = &fetcher{puller: p}
		}
		extra := p.window.Open() > p.o.InFlight
		g.Go(func() error {
			if err := f.fetch(ctx, job, extra); err != nil {
				return fmt.Errorf("fetch chunks of span %d: %w", job.want[0].Span, err)
			}
			p.report()
			idle.Put(f)
			p.window.Release()
			return nil
		})
	}
}

// arrived counts the stored bytes of a frame or delta, and updates the measurements of the network link that size the
// window. direct is true if the data was read directly from the object store.
func (f *fetcher) arrived(bytes int, direct bool) {
	f.wire.Add(int64(bytes))
	switch {
	case f.began.IsZero():
	case direct:
		f.link.RecordDirectData(time.Since(f.began))
	default:
		f.link.RecordFirstData(time.Since(f.began), bytes)
	}
	f.began = time.Time{}
	f.measured.Add(bytes)
	f.window.Refresh()
}

// fetch downloads a job. extra is true if this request exceeds the window's initial number of concurrent requests.
func (f *fetcher) fetch(ctx context.Context, j *job, extra bool) error {
	f.begin(j)
	f.measured = f.link.Begin()
	f.began = time.Now()
	defer f.measured.End()

	slot := inflight.Slot{Request: f.measured, Extra: extra}
	if n := max(f.window.Size(), f.window.Open()); n > inflight.Usual {
		slot.Window = n
	}
	ctx = inflight.WithSlot(ctx, slot)

	if f.deltas != nil {
		return f.fetchAdaptively(ctx)
	}
	return f.fetchFrames(ctx, [][]Want{j.want})
}

// fetchFrames fetches the job's outstanding chunks, which are listed in requests.
func (f *fetcher) fetchFrames(ctx context.Context, requests [][]Want) error {
	if f.o.Direct != nil {
		if err := f.fromDirect(ctx, slices.Concat(requests...)); err != nil {
			return err
		}
		requests = f.remaining()
	}
	err := f.fromSource(ctx, requests, false)
	if errors.Is(err, ErrVerification) {
		err = f.fromSource(ctx, f.remaining(), true)
	}
	if err != nil {
		return err
	}
	if f.left > 0 {
		return fmt.Errorf("%w: the source left out %d chunks", ErrVerification, f.left)
	}
	return nil
}

func (f *fetcher) begin(j *job) {
	f.job = j
	f.left = j.chunks.Len()
	f.waste = 0
}

// wants returns the job's entry for a chunk, or nil if the chunk has arrived or is not in the job.
func (f *fetcher) wants(id chunk.ID) *wanted {
	if c := f.job.chunks.Find(id); c != nil && !c.received {
		return c
	}
	return nil
}

// fromSource sends the requests to the source. It returns ErrVerification if the response is corrupt.
func (f *fetcher) fromSource(ctx context.Context, requests [][]Want, checked bool) error {
	f.waste = 0
	for _, want := range requests {
		var localErr error
		err := f.src.Fetch(ctx, want, checked, func(stored []byte, refs []chunk.Ref) error {
			f.arrived(len(stored), false)
			localErr = f.receiveFrame(stored, refs)
			return localErr
		})
		if failed := firstFailure(localErr, f.settle()); failed != nil {
			return failed
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *fetcher) useful(refs []chunk.Ref) bool {
	for _, ref := range refs {
		if f.wants(ref.ID) != nil {
			return true
		}
	}
	return false
}
