package pull

import (
	"context"

	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
)

// jobStored limits the stored bytes of one request, as estimated from the compression ratio so far, so that concurrent
// requests finish at about the same time. A lower limit would fetch more frames twice, at the boundaries between
// requests. jobPlain limits the uncompressed bytes.
const (
	jobStored = 16 << 20
	jobPlain  = 32 << 20
	jobDirect = 64 << 20 // limit on uncompressed bytes with direct reads
)

// jobChunks fills a job of very short chunks. Two such jobs merged stay below the 98,000 ids that a node accepts in a request.
const jobChunks = 32 << 10

// job is a set of chunks to fetch, mostly from one span.
type job struct {
	want   []Want
	chunks idmap.Map[wanted]
	plain  int64 // bytes of the chunks, each counted once
	limit  int64 // the job is full when plain reaches this
}

// wanted is a chunk of a job and its offsets on the disk.
type wanted struct {
	length   uint32
	received bool
	placed   bool
	first    int64   // first guest offset, valid if placed is set
	others   []int64 // further offsets; most chunks have none
}

func (w *wanted) place(at int64) {
	if w.placed {
		w.others = append(w.others, at)
		return
	}
	w.placed = true
	w.first = at
}

func newJob(limit int64) *job { return &job{limit: limit} }

// jobLimit returns the size at which a job is full.
//
// Jobs are larger while direct reads from a near store work. Such a job takes several requests anyway, and fewer job
// boundaries let more adjacent frames share a request. On a long link, jobs shrink toward the end, so that the pull does
// not wait for a few connections while the others are idle.
func (p *puller) jobLimit() int64 {
	limit := sourceLimit(p.wire.Load(), p.fetched.Load())
	switch distant := p.link.Distant(); {
	case distant && p.widened():
		left := p.root.Data - p.progress().Done()
		return max(limit/4, min(limit, left/int64(2*p.window.Size())))
	case !distant && p.direct.Load() > 0:
		return jobDirect
	}
	return limit
}

// sourceLimit returns the uncompressed size of a full request to the source, given the stored and uncompressed bytes
// received so far.
func sourceLimit(wire, plain int64) int64 {
	if wire <= 0 || plain <= wire {
		return jobStored
	}
	return int64(min(jobPlain, float64(jobStored)*float64(plain)/float64(wire)))
}

// add adds a chunk of a span, to be written at the given offsets. A repeated chunk is requested only once.
func (j *job) add(span int64, ref chunk.Ref, offsets ...int64) {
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
	for _, at := range offsets {
		c.place(at)
	}
}

func (j *job) full() bool { return j.plain >= j.limit || j.chunks.Len() >= jobChunks }

func (j *job) merge(o *job) {
	for _, w := range o.want {
		for _, id := range w.IDs {
			c := o.chunks.Find(id)
			ref := chunk.Ref{ID: id, Length: c.length}
			j.add(w.Span, ref, c.first)
			j.add(w.Span, ref, c.others...)
		}
	}
}

// wasteLimit returns how many stored bytes of unwanted frames in a row end a request. It is generous, because a source
// that retries a broken request may repeat its earlier data several times.
func (j *job) wasteLimit() int64 { return 16*j.plain + 16<<20 }

// mergeJobs passes jobs from in to out. While all fetchers are busy, it merges small jobs to save requests.
func mergeJobs(ctx context.Context, in <-chan *job, out chan<- *job) error {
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
				next.merge(j)
			}
		case to <- next:
			next = nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
