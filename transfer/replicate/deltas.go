package replicate

import (
	"context"

	"loggia/transfer/chunk"
	"loggia/transfer/delta"
	"loggia/transfer/frame"
)

// DeltaSource is a Source that can send deltas against Options.Base.
type DeltaSource interface {
	// SendsDeltas reports whether deltas from this source can be worthwhile.
	SendsDeltas() bool
	// FetchDeltas is Fetch, but any frame may be a delta, and calls of fn do not overlap.
	// spans[i] is a span that contains want[i].
	FetchDeltas(ctx context.Context, want []chunk.ID, spans []int64, fn func(frames []Arrived) error) (missing []chunk.ID, err error)
}

// DeltaOptions lets a replication receive deltas.
type DeltaOptions struct {
	Always  bool             // otherwise only while the link is slow
	Base    delta.Reader     // reads the chunks of Options.Base in the target
	Encoder frame.Compressor // compresses the rebuilt chunks for the target
	// Decoded, if set, is called with each delta that proved correct and the bytes that it saved. It keeps no argument.
	Decoded func(refs []chunk.Ref, encoded []byte, saved int)
	// Failed, if set, is called for each delta that could not be decoded. Its chunks are then requested as frames.
	Failed func(error)
}
