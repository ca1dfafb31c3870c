package download

import (
	"context"
	"errors"
	"slices"
	"time"

	"loggia/transfer/chunk"
	"loggia/transfer/serve"
)

// slowFrame is the time for one frame above which a client is too slow to keep the buffers of a stream in a crowd.
const slowFrame = time.Second

var errYield = errors.New("a slow stream yields its buffers")

// stream sends batches while it reads them. If the client is slow and others have arrived, it returns the unsent ones.
func (s *replicaSet) stream(ctx context.Context, batches [][]chunk.ID, crowded func() bool, o serve.Options, w serve.FrameWriter,
) (rest [][]chunk.ID, _ error) {
	out := &recordingWriter{next: &yieldingWriter{FrameWriter: w, crowded: crowded}}
	err := s.readBatch(ctx, frameRead{want: slices.Concat(batches...), cached: s.cached(len(batches))}, nil, o, out)
	if !errors.Is(err, errYield) {
		return nil, err
	}
	isSent := out.isSent()
	for _, batch := range batches {
		if unsent := slices.DeleteFunc(batch, isSent); len(unsent) > 0 {
			rest = append(rest, unsent)
		}
	}
	return rest, nil
}

// yieldingWriter fails with errYield in a crowd, if the previous frame was slow.
type yieldingWriter struct {
	serve.FrameWriter
	crowded func() bool
	slow    bool
}

// Frame implements serve.FrameWriter.
func (w *yieldingWriter) Frame(refs []chunk.Ref, stored []byte) error {
	if w.slow && w.crowded() {
		return errYield
	}
	began := time.Now()
	err := w.FrameWriter.Frame(refs, stored)
	w.slow = time.Since(began) > slowFrame
	return err
}
