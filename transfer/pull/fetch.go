package pull

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/internal/deltapolicy"
	"loggia/transfer/chunk"
	"loggia/transfer/delta"
	"loggia/transfer/frame"
)

// errUseless ends a request whose answer is not what was asked for.
var errUseless = errors.New("the source sent unexpected data")

// fetcher holds one request and one frame's plain bytes.
type fetcher struct {
	*puller
	job   *job
	left  int    // chunks of the job that have not come
	waste int64  // stored bytes since something wanted came
	plain []byte // room for the next one
	runs  []run

	memory []byte // if set, chunks are placed here instead of in the output

	hasher chunk.Hasher

	// Only if the pull may use deltas.
	request      *deltapolicy.Request
	deltaDecoder delta.Decoder
}

// run is bytes of plain and where they go: neighbours in both, so that they are one write.
type run struct {
	lo, hi int
	at     int64
}

// fetchJobs fetches what is missing until there is nothing more.
func (p *puller) fetchJobs(ctx context.Context, jobs <-chan *job) error {
	f := &fetcher{puller: p, plain: make([]byte, 0, frame.DefaultTarget+frame.Slack)}
	for job := range jobs {
		if err := f.fetch(ctx, job); err != nil {
			return fmt.Errorf("fetch chunks of span %d: %w", job.want[0].Span, err)
		}
		p.report()
	}
	return ctx.Err()
}

func (f *fetcher) fetch(ctx context.Context, j *job) error {
	f.begin(j)
	if f.deltas != nil {
		return f.fetchAdaptively(ctx)
	}
	return f.fetchFrames(ctx, [][]Want{j.want})
}

// fetchFrames fetches all that is left of the job, which requests list.
func (f *fetcher) fetchFrames(ctx context.Context, requests [][]Want) error {
	if f.o.Direct != nil {
		if err := f.fromDirect(ctx, slices.Concat(requests...)); err != nil {
			return err
		}
		requests = f.rest()
	}
	err := f.fromSource(ctx, requests, false)
	if errors.Is(err, ErrVerification) {
		err = f.fromSource(ctx, f.rest(), true)
	}
	if err != nil {
		return err
	}
	if f.left > 0 {
		return fmt.Errorf("%w: the source left out %d chunks", ErrVerification, f.left)
	}
	return nil
}

func (f *fetcher) begin(j *job) { f.job, f.left, f.waste = j, j.chunks.Len(), 0 }

// wants returns a chunk of the job that has not come; nil: it has, or is none.
func (f *fetcher) wants(id chunk.ID) *wanted {
	if c := f.job.chunks.Find(id); c != nil && !c.came {
		return c
	}
	return nil
}

// fromSource fetches what is wanted, all of it. ErrVerification: something came wrong.
func (f *fetcher) fromSource(ctx context.Context, requests [][]Want, checked bool) error {
	f.waste = 0
	for _, want := range requests {
		var own error
		err := f.src.Fetch(ctx, want, checked, func(stored []byte, refs []chunk.Ref) error {
			f.wire.Add(int64(len(stored)))
			own = f.receiveFrame(stored, refs)
			return own
		})
		if own != nil {
			return own
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// place unpacks a frame, checks the chunks that are wanted, and writes them where they belong. After an error all that the
// frame was to bring is still wanted.
func (f *fetcher) place(stored []byte, refs []chunk.Ref) error {
	if !f.useful(refs) {
		if f.waste += int64(len(stored)); f.waste > f.job.wasteLimit() {
			return errUseless
		}
		return nil
	}
	f.waste = 0
	b, err := frame.Open(f.plain, stored, f.dec)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrVerification, err)
	}
	if cap(b) > cap(f.plain) && (len(b) > len(stored) || &b[0] != &stored[len(stored)-len(b)]) {
		f.plain = b // it has grown to what it needs, at most frame.MaxPlain, and is not the source's
	}
	return f.placePlain(b, refs)
}

// placePlain is place for the decoded bytes of a frame or delta.
func (f *fetcher) placePlain(b []byte, refs []chunk.Ref) (err error) {
	came, err := f.check(b, refs)
	defer func() {
		if err != nil {
			for _, id := range came {
				f.job.chunks.Find(id).came = false
			}
			f.left += len(came)
		}
	}()
	if err != nil {
		return err
	}
	return f.keep(b, came)
}

// check hashes the chunks of plain that are wanted and plans where they go. They came, and are wanted no more, even where there is an error.
func (f *fetcher) check(plain []byte, refs []chunk.Ref) (came []chunk.ID, err error) {
	f.runs = f.runs[:0]
	f.hasher.Reset() // of a frame that ended too early
	lo := 0
	for _, ref := range refs {
		if int64(ref.Length) > int64(len(plain)-lo) {
			return came, fmt.Errorf("%w: frame is shorter than its chunks", ErrVerification)
		}
		hi := lo + int(ref.Length)
		if c := f.wants(ref.ID); c != nil {
			if ref.Length != c.length {
				return came, fmt.Errorf("%w: chunk %s does not match its digest", ErrVerification, ref.ID.Short())
			}
			f.plan(run{lo, hi, c.first})
			for _, at := range c.others {
				f.plan(run{lo, hi, at})
			}
			c.came = true
			f.left--
			came = append(came, ref.ID)
			f.hasher.Add(plain[lo:hi])
		}
		lo = hi
	}
	for i, id := range f.hasher.IDs() {
		if id != came[i] {
			return came, fmt.Errorf("%w: chunk %s does not match its digest", ErrVerification, came[i].Short())
		}
	}
	return came, nil
}

// plan adds a run to those that will be written, or to its neighbour.
func (f *fetcher) plan(r run) {
	if n := len(f.runs); n > 0 {
		if l := &f.runs[n-1]; l.hi == r.lo && l.at+int64(l.hi-l.lo) == r.at {
			l.hi = r.hi
			return
		}
	}
	f.runs = append(f.runs, r)
}

// keep writes the runs of plain, which hold the chunks that came, all verified.
func (f *fetcher) keep(plain []byte, came []chunk.ID) error {
	if f.memory != nil {
		for _, r := range f.runs {
			f.fetched.Add(int64(copy(f.memory[r.at:], plain[r.lo:r.hi])))
		}
		return nil
	}
	for _, r := range f.runs {
		if err := f.out.write(plain[r.lo:r.hi], r.at); err != nil {
			return err
		}
		f.fetched.Add(int64(r.hi - r.lo))
	}
	for _, id := range came {
		if err := f.done.Add(id, uint64(f.job.chunks.Find(id).first)); err != nil {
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
