package pull

import (
	"context"

	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
)

// jobStored bounds the stored bytes that one request asks for, as far as what came so far tells: the requests in flight end at about the
// same time. Smaller requests would halve more frames at their borders. jobPlain bounds the plain ones.
const (
	jobStored = 16 << 20
	jobPlain  = 32 << 20
	jobDirect = 64 << 20 // of plain bytes, where chunks are looked for past the source
)

// job is some chunks that nobody here has, mostly of one span.
type job struct {
	want   []Want
	chunks idmap.Map[wanted]
	plain  int64 // bytes of the chunks, each counted once
	limit  int64 // of plain, from which on it is full
}

// wanted is a chunk of a job and where it belongs.
type wanted struct {
	length uint32
	came   bool
	placed bool
	first  int64   // guest offset, where it is placed
	others []int64 // more of them; most chunks have none
}

func (w *wanted) place(at int64) {
	if w.placed {
		w.others = append(w.others, at)
		return
	}
	w.placed, w.first = true, at
}

func newJob(limit int64) *job { return &job{limit: limit} }

// jobLimit is where a job is full. Where chunks are looked for past the source, and some came so, a job is several requests,
// and the fewer borders there are the more neighbours are one request.
func (p *puller) jobLimit() int64 {
	if p.o.Direct != nil && (p.direct.Load() > 0 || p.wire.Load() == 0) {
		return jobDirect
	}
	return sourceLimit(p.wire.Load(), p.fetched.Load())
}

// sourceLimit is where a request to the source is full, where so many stored bytes gave so many plain ones.
func sourceLimit(wire, plain int64) int64 {
	if wire <= 0 || plain <= wire {
		return jobStored
	}
	return int64(min(jobPlain, float64(jobStored)*float64(plain)/float64(wire)))
}

// add asks for a chunk of a span, once however often it occurs.
func (j *job) add(span int64, ref chunk.Ref, places ...int64) {
	c := j.chunks.Find(ref.ID)
	if c == nil {
		c = j.chunks.Place(ref.ID)
		c.length = ref.Length
		if n := len(j.want); n == 0 || j.want[n-1].Span != span {
			j.want = append(j.want, Want{Span: span})
		}
		last := &j.want[len(j.want)-1]
		last.IDs = append(last.IDs, ref.ID)
		j.plain += int64(ref.Length)
	}
	for _, at := range places {
		c.place(at)
	}
}

func (j *job) full() bool { return j.plain >= j.limit }

// take adds all of another job.
func (j *job) take(o *job) {
	for _, w := range o.want {
		for _, id := range w.IDs {
			c := o.chunks.Find(id)
			ref := chunk.Ref{ID: id, Length: c.length}
			j.add(w.Span, ref, c.first)
			j.add(w.Span, ref, c.others...)
		}
	}
}

// wasteLimit is how many stored bytes may come in a row of which nothing is wanted: a source that tries
// again after a break may repeat what came before it, and do so a few times.
func (j *job) wasteLimit() int64 { return 16*j.plain + 16<<20 }

// gather joins small jobs as long as nobody is free to fetch them.
func gather(ctx context.Context, in <-chan *job, out chan<- *job) error {
	var next *job
	for in != nil || next != nil {
		from, to := in, out
		if next == nil {
			to = nil
		} else if next.full() {
			from = nil
		}
		select {
		case j, ok := <-from:
			switch {
			case !ok:
				in = nil
			case next == nil:
				next = j
			default:
				next.take(j)
			}
		case to <- next:
			next = nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
