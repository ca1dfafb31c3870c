package pull

import (
	"context"
	"errors"
	"sync/atomic"

	"loggia/internal/deltapolicy"
	"loggia/transfer/chunk"
	"loggia/transfer/delta"
)

// DeltaSource is a Source that can send deltas against a seed.
type DeltaSource interface {
	// FetchDeltas is like Fetch with checked false, but may send a delta in place of any frame. seed is the seed's
	// manifest root, or zero if that is unknown. The source chooses the base.
	FetchDeltas(ctx context.Context, seed chunk.ID, want []Want, fn func(stored []byte, refs []chunk.Ref) error) error
}

// DeltaMode controls when a seeded pull requests deltas.
type DeltaMode int

// In every mode, a pull falls back to frames if the seed does not have the base's chunks.
const (
	DeltasNever DeltaMode = iota
	DeltasAuto            // while the network is slow
	DeltasAlways
)

// deltas is the receiving side of delta compression in one pull.
type deltas struct {
	source DeltaSource
	policy *deltapolicy.Policy
	base   delta.FileReader

	wire                    atomic.Int64 // bytes of deltas
	frameStored, framePlain atomic.Int64 // totals of the frames received so far
}

// newDeltas returns nil if the pull cannot use deltas. The caller fills in the seed's chunks.
func newDeltas(src Source, o Options) *deltas {
	source, ok := src.(DeltaSource)
	if !ok || o.Seed == nil || o.Deltas == DeltasNever {
		return nil
	}
	return &deltas{source: source, policy: deltapolicy.New(o.Deltas == DeltasAlways), base: delta.FileReader{Disk: o.Seed}}
}

// saved estimates by how much a delta is smaller than the frame that it replaces.
func (d *deltas) saved(encoded, plain int) int {
	ratio := 0.4 // typical for the frames of an operating system
	if n := d.framePlain.Load(); n > 0 {
		ratio = float64(d.frameStored.Load()) / float64(n)
	}
	return max(1, int(ratio*float64(plain))-encoded)
}

// fetchAdaptively fetches the job as frames or deltas, as the policy decides. If the policy switches, it requests the
// remaining chunks again.
func (f *fetcher) fetchAdaptively(ctx context.Context) error {
	for f.left > 0 {
		attempt, request := f.deltas.policy.Begin(ctx)
		var err error
		f.request = request
		if request.Deltas {
			err = f.fromDeltas(attempt)
		}
		if err == nil && f.left > 0 { // includes the chunks of deltas that could not be decoded
			err = f.fetchFrames(attempt, f.remaining())
		}
		switched := errors.Is(context.Cause(attempt), deltapolicy.ErrSwitched)
		request.End()
		if !switched {
			return err
		}
	}
	return nil
}

// fromDeltas fetches the job as deltas. Chunks that fail verification remain outstanding, for fetchFrames.
func (f *fetcher) fromDeltas(ctx context.Context) error {
	f.waste = 0
	for _, want := range f.remaining() {
		err := f.deltas.source.FetchDeltas(ctx, f.seedRoot, want, func(stored []byte, refs []chunk.Ref) error {
			f.arrived(len(stored), false)
			if delta.Is(stored) {
				f.deltas.wire.Add(int64(len(stored)))
				return f.request.Receive(len(stored), func() (int, error) { return f.placeDelta(ctx, stored, refs) })
			}
			return f.receiveFrame(stored, refs)
		})
		if errors.Is(err, ErrVerification) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *fetcher) placeDelta(ctx context.Context, encoded []byte, refs []chunk.Ref) (saved int, err error) {
	if !f.useful(refs) {
		return -len(encoded), nil
	}
	plain, err := f.deltaDecoder.Decode(ctx, encoded, refs, f.deltas.base)
	if err != nil {
		return -len(encoded), ctx.Err()
	}
	return f.deltas.saved(len(encoded), len(plain)), f.placePlain(plain, refs)
}

// receiveFrame verifies and writes a frame with place, and gives the delta policy its size and timing.
func (f *fetcher) receiveFrame(stored []byte, refs []chunk.Ref) error {
	if f.deltas == nil {
		return f.place(stored, refs)
	}
	f.deltas.frameStored.Add(int64(len(stored)))
	for _, ref := range refs {
		f.deltas.framePlain.Add(int64(ref.Length))
	}
	return f.request.Receive(len(stored), func() (int, error) { return 0, f.place(stored, refs) })
}
