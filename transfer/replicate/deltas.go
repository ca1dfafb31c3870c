package replicate

import (
	"context"
	"sync"
	"time"

	"loggia/internal/deltapolicy"
	"loggia/transfer/chunk"
	"loggia/transfer/delta"
	"loggia/transfer/frame"
)

// DeltaSource is a Source that can send deltas against Options.Base.
type DeltaSource interface {
	// SendsDeltas reports whether deltas from this source can be worthwhile.
	SendsDeltas() bool
	// FetchDeltas is Fetch, but any frame may be a delta, and calls of fn do not overlap.
	// base is DeltaOptions.BaseID, and spans[i] is a span that contains want[i].
	FetchDeltas(ctx context.Context, base string, want []chunk.ID, spans []int64,
		fn func(frames []Arrived) error) (missing []chunk.ID, err error)
}

// DeltaOptions lets a replication receive deltas.
type DeltaOptions struct {
	Always  bool             // otherwise only while the link is slow
	BaseID  string           // names Options.Base to the sources
	Base    delta.Reader     // reads the chunks of Options.Base in the target
	Encoder frame.Compressor // compresses the rebuilt chunks for the target
	// Decoded, if set, is called with each verified delta and the bytes that it saved. It must not retain its arguments.
	Decoded func(refs []chunk.Ref, encoded []byte, saved int)
	// Failed, if set, is called for each delta that could not be decoded. Its chunks are then requested as frames.
	Failed func(error)
	// Choose, if set, is called once before the first request for data. Its result replaces these options except Always,
	// and may name another disk than Options.Base. Nil turns deltas off.
	Choose func(ctx context.Context, anchors []Anchor) *DeltaOptions
}

const (
	// deltaDecoders is how many deltas a run decodes at once. Each decoder reads base chunks from the store, and holds
	// up to 4 MiB.
	deltaDecoders = 3
	// deltaRequests limits the concurrent requests to a source that sends deltas. More would only hold buffers while
	// they wait for a decoder.
	deltaRequests = deltaDecoders + 1
	// deltaGrace is how long a request for deltas may run before it can count as overdue. The source may have to index
	// the base first.
	deltaGrace = 30 * time.Second
	// deltaSilence ends that period for a source that has sent nothing, if it has a neighbor. One that is only indexing
	// sends a frame after 10 seconds.
	deltaSilence = 11 * time.Second
)

// rebuiltFrames holds the buffers in which the chunks of a decoded delta are encoded as a frame.
var rebuiltFrames = sync.Pool{New: func() any { return new([]byte) }}

// deltas is the receiving side of delta compression in one run.
type deltas struct {
	DeltaOptions
	policy   *deltapolicy.Policy // nil: deltas are off
	decoders chan *delta.Decoder
	meter    *meter
}

func newDeltas(o *DeltaOptions, m *meter) deltas {
	if o == nil {
		return deltas{}
	}
	d := deltas{DeltaOptions: *o, meter: m, policy: deltapolicy.New(o.Always), decoders: make(chan *delta.Decoder, deltaDecoders)}
	for range deltaDecoders {
		d.decoders <- new(delta.Decoder)
	}
	return d
}

// indexing reports whether the request's source may still be indexing the base.
func (f *request) indexing(now time.Time) bool { return f.deltas && now.Sub(f.began) < deltaGrace }

// silentBeside reports whether a request has received nothing from another node of the region of s. That node may have
// lost the store that they share.
func (f *request) silentBeside(s *sourceState, age time.Duration) bool {
	return age > deltaSilence && f.from != s && f.from.Name() == s.Name() && f.bytes.Load() == 0
}

// fetchFunc is the signature of Source.Fetch.
type fetchFunc func(ctx context.Context, want []chunk.ID, fn func(frames []Arrived) error) ([]chunk.ID, error)

// begin chooses frames or deltas for a request. It returns the request's context, the fetch function, and a function to
// call when the request ends.
func (d *deltas) begin(ctx context.Context, f *request) (_ context.Context, fetch fetchFunc, end func()) {
	source, ok := f.from.Source.(DeltaSource)
	if d.policy == nil || !ok || !source.SendsDeltas() {
		return ctx, f.from.Fetch, func() {}
	}

	ctx, request := d.policy.Begin(ctx)
	f.deltas = request.Deltas
	return ctx, func(ctx context.Context, want []chunk.ID, fn func([]Arrived) error) (missing []chunk.ID, err error) {
		measured := func(frames []Arrived) error {
			size := 0
			for _, a := range frames {
				size += len(a.Stored)
			}
			return request.Receive(size, func() (int, error) { return 0, fn(frames) })
		}
		if !request.Deltas {
			return f.from.Fetch(ctx, want, measured)
		}

		undecoded := map[chunk.ID]bool{}
		missing, err = source.FetchDeltas(ctx, d.BaseID, want, f.spans, func(frames []Arrived) (err error) {
			for i := 0; i < len(frames) && err == nil; i++ {
				if a := frames[i]; delta.Is(a.Stored) {
					err = request.Receive(len(a.Stored), func() (int, error) { return d.receive(ctx, f, a, undecoded, fn) })
				} else {
					err = measured(frames[i : i+1])
				}
			}
			return err
		})
		if err != nil || len(undecoded) == 0 {
			return missing, err
		}

		var again []chunk.ID
		for _, id := range want {
			if undecoded[id] {
				again = append(again, id)
			}
		}
		more, err := f.from.Fetch(ctx, again, measured)
		return append(missing, more...), err
	}, request.End
}

// receive turns a delta into a frame and passes it to fn. If it cannot decode the delta, it adds its chunks to
// undecoded. That does not count as a failure of the source, because the target's copy of the base may be corrupt.
func (d *deltas) receive(ctx context.Context, f *request, a Arrived, undecoded map[chunk.ID]bool,
	fn func([]Arrived) error) (saved int, err error) {
	buf := rebuiltFrames.Get().(*[]byte)
	defer rebuiltFrames.Put(buf)
	stored, err := d.rebuild(ctx, (*buf)[:0], a)
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	if err != nil {
		for _, ref := range a.Refs {
			if len(undecoded) < len(f.ids) {
				undecoded[ref.ID] = true
			}
		}
		if d.Failed != nil {
			d.Failed(err)
		}
		d.meter.wasted(f.from, int64(len(a.Stored)))
		return -len(a.Stored), nil
	}
	*buf, saved = stored, len(stored)-len(a.Stored)
	if d.Decoded != nil {
		d.Decoded(a.Refs, a.Stored, saved)
	}
	return saved, fn([]Arrived{{Stored: stored, Refs: a.Refs, saved: saved}})
}

func (d *deltas) rebuild(ctx context.Context, dst []byte, a Arrived) ([]byte, error) {
	select {
	case decoder := <-d.decoders:
		defer func() { d.decoders <- decoder }()
		plain, err := decoder.Decode(ctx, a.Stored, a.Refs, d.Base)
		if err != nil {
			return nil, err
		}
		stored, _, err := frame.Encode(dst, plain, d.Encoder)
		return stored, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
