package deltas

import (
	"context"
	"errors"
	"time"

	"loggia/internal/deltapolicy"
	"loggia/transfer/chunk"
	"loggia/transfer/delta"
)

const (
	// planTimeout limits the reading of manifests beyond a window. It leaves most of computeTimeout for the window alone.
	planTimeout = 8 * time.Second

	// In mode auto, the search beyond the replaced chunks may take minSearchTime, and searchTimePerChunk for each new chunk.
	// That is about what a delta saves at 20 Mbit/s.
	minSearchTime      = 2 * time.Second
	searchTimePerChunk = 2 * time.Millisecond
	// A store is distant if reading one chunk takes distantRead. Reading the base for each delta would then take longer
	// than sending a frame. A whole step is no measure, because it is also slow on a busy machine.
	distantRead = 180 * time.Millisecond
)

// newIndex starts an index of the whole base, or of the window alone if the rest is slow to read or damaged. latency is
// that of the base's store so far.
func (s *sending) newIndex(ctx context.Context, window delta.Window, latency time.Duration) (*delta.Index, error) {
	if latency >= distantRead && s.engine.o.Mode != deltapolicy.Always {
		return delta.NewNarrowIndex(ctx, s.base, s.disk, window)
	}
	limited, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	index, err := delta.NewIndex(limited, s.base, s.disk, window)
	if err != nil && ctx.Err() == nil {
		return delta.NewNarrowIndex(ctx, s.base, s.disk, window)
	}
	return index, err
}

// searchClock ends the search of a base when it costs more time than it can save.
type searchClock struct{ spent time.Duration }

// step extends an index, and finishes it early if the search is too slow or meets damage.
func (c *searchClock) step(ctx context.Context, index *delta.Index, base delta.Reader, mode string) error {
	searching, newChunks := index.Searching()
	if !searching {
		return index.Step(ctx, base)
	}
	limited := mode != deltapolicy.Always
	if limited && c.spent == 0 {
		base = nearReader{base}
	}
	began := time.Now()
	err := index.Step(ctx, base)
	if ctx.Err() != nil {
		return err
	}
	c.spent += max(time.Since(began), 1)
	if err != nil || limited && c.spent > minSearchTime+time.Duration(newChunks)*searchTimePerChunk {
		index.Finish()
	}
	return nil
}

// nearReader times the read of one chunk first, and fails if the store has become distant.
type nearReader struct{ delta.Reader }

func (r nearReader) ReadChunks(ctx context.Context, refs []chunk.Ref, dst []byte) error {
	began := time.Now()
	probe := refs[len(refs)/2:][:1] // those at the ends may share a cached frame with replaced chunks
	if err := r.Reader.ReadChunks(ctx, probe, dst[:probe[0].Length]); err != nil {
		return err
	}
	if time.Since(began) >= distantRead {
		return errors.New("the store is too distant for a search")
	}
	return r.Reader.ReadChunks(ctx, refs, dst)
}
